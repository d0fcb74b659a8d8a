"""Tiered storage metrics, both per topic and as totals without the `topic` label."""

from collections import Counter, defaultdict
from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from ottla.host.ports import ColdRead
from ottla.metrics.prometheus import Family, Labels, counter, gauge
from ottla.server.core.log.readable_log import UNREADABLE
from ottla.server.core.tiering import policy
from ottla.server.core.tiering.copy_list import CopyList
from ottla.server.core.tiering.history import History
from ottla.server.node.monitoring.slices import Slices

if TYPE_CHECKING:
    from ottla.server.runtime.tiering.manager import RemoteLogManager

_PREFIX: Final = "kafka_server_brokertopicmetrics_"
_COUNTERS: Final = (
    ("remotecopyrequests", "copies", "Attempts to copy a segment to the store."),
    ("remotecopybytes", "copy_bytes", "Bytes of the segments that were copied."),
    ("remotecopyerrors", "copy_errors", "Copies that have failed."),
    ("remotefetchrequests", "fetches", "Attempts to download part of a remote segment."),
    ("remotefetchbytes", "fetch_bytes", "Bytes that were downloaded."),
    ("remotefetcherrors", "fetch_errors", "Downloads that have failed."),
    ("remotedeleterequests", "deletes", "Attempts to delete a copy."),
    ("remotedeleteerrors", "delete_errors", "Deletions that have failed."),
    ("buildremotelogauxstaterequests", "joins", "Attempts by followers to skip the remote records."),
    ("buildremotelogauxstateerrors", "join_errors", "Failed attempts to skip the remote records."),
)
_GAUGES: Final = {
    "remotecopylagbytes": "Bytes in closed segments that are not in the store yet.",
    "remotecopylagsegments": "Closed segments that are not in the store yet.",
    "remotedeletelagbytes": "Bytes in remote segments that are due for deletion.",
    "remotedeletelagsegments": "Remote segments that are due for deletion.",
    "remotelogsizebytes": "Size of the records in the store, in bytes.",
    "remotelogmetadatacount": "Remote segments that hold the records in the store.",
}


async def families(manager: "RemoteLogManager", wall_ms: int, slices: Slices) -> list[Family]:
    """Return the broker's counters, and the gauges for the partitions that it leads."""
    amounts = defaultdict[str, Counter[str]](Counter)
    due_bytes: list[tuple[Labels, float]] = []
    unreadable: list[tuple[Labels, float]] = []

    async for batch in slices.batches(list(manager.partitions.values())):
        for tiered in batch:
            partition = tiered.partition
            if partition.leader is None or not tiered.is_active:
                continue

            log = partition.log
            topic = tiered.id.topic
            # Without remote log metadata, no segment can be removed from the disk, so every segment counts as
            # waiting.
            history = tiered.history or History(log, CopyList())
            waiting = policy.uncopied_segments(log, history)
            amounts["remotecopylagbytes"][topic] += sum(segment.size for segment, _ in waiting)
            amounts["remotecopylagsegments"][topic] += len(waiting)
            amounts["remotedeletelagbytes"][topic] += sum(copy.size for copy in tiered.needless)
            amounts["remotedeletelagsegments"][topic] += len(tiered.needless)
            amounts["remotelogsizebytes"][topic] += history.spans.size
            amounts["remotelogmetadatacount"][topic] += len(history.spans.all) - len(history.spans.gaps)

            labels: Labels = {"topic": topic, "partition": tiered.id.partition}
            unreadable.append((labels, int(tiered.has_unreadable_history)))
            with suppress(ColdRead, OSError, *UNREADABLE):  # the partition's own task handles these
                due = policy.due_for_copy(log, history, partition.last_stable_offset, wall_ms)
                due_bytes.append((labels, sum(segment.size for segment, _ in due)))

    metrics = [gauge(_PREFIX + name, text, _with_sum(amounts[name])) for name, text in _GAUGES.items()]
    for name, field, text in _COUNTERS:
        by_topic = {topic: getattr(counts, field) for topic, counts in manager.tier.objects.counts.items()}
        metrics.append(counter(f"{_PREFIX}{name}_total", text, _with_sum(by_topic)))
    return [
        *metrics,
        gauge("ottla_tiering_due_bytes", "Bytes that are due to be copied.", due_bytes),
        gauge(
            "ottla_tiering_unreadable",
            "1 if tiered data is unreadable or missing from the remote log metadata.",
            unreadable,
        ),
    ]


def _with_sum(by_topic: Mapping[str, int]) -> list[tuple[Labels, float]]:
    return [({}, sum(by_topic.values())), *(({"topic": topic}, value) for topic, value in by_topic.items())]
