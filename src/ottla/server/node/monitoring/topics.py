"""Read and write metrics, both per topic and as totals without the `topic` label."""

from collections.abc import Iterator, Mapping
from functools import reduce
from typing import Final

from ottla.metrics.prometheus import Family, Labels, counter
from ottla.server.core.replication.topic_traffic import TopicTraffic
from ottla.server.node.monitoring.slices import Slices
from ottla.server.runtime.partitions.partitions import Partitions

_METRICS: Final = (
    ("bytesin", "bytes_in", "Bytes of batches that the broker has appended as leader."),
    ("bytesout", "bytes_out", "Bytes of batches sent to consumers, excluding replication."),
    ("messagesin", "records_in", "Records that the broker has appended as leader."),
    ("totalproducerequests", "produces", "Writes. A request counts once for each partition."),
    (
        "totalfetchrequests",
        "fetches",
        "Reads by consumers and followers. A request counts once for each partition.",
    ),
    ("failedproducerequests", "failed_produces", "Writes that the leader has rejected."),
    ("failedfetchrequests", "failed_fetches", "Reads that failed because the log is corrupt."),
)


async def families(partitions: Partitions, slices: Slices) -> list[Family]:
    by_topic = partitions.traffic.copy()
    total = partitions.traffic_of_removed
    async for batch in slices.batches(by_topic.values()):
        total = reduce(TopicTraffic.plus, batch, total)
    deleted_jobs = counter(
        "ottla_share_deleted_records_total",
        "Records that were deleted before a share group finished them.",
        total.deleted_jobs,
    )
    traffic = [
        counter(f"kafka_server_brokertopicmetrics_{name}_total", text, _samples(field, total, by_topic))
        for name, field, text in _METRICS
    ]
    return [*traffic, deleted_jobs]


def _samples(
    field: str, total: TopicTraffic, by_topic: Mapping[str, TopicTraffic]
) -> Iterator[tuple[Labels, float]]:
    yield {}, getattr(total, field)
    for topic, traffic in by_topic.items():
        yield {"topic": topic}, getattr(traffic, field)
