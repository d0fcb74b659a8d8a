"""Bulk topic creation and log compaction."""

from math import inf
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource
from tests.support.waiting import wait_until

from bench.cases.case import case
from bench.harness.contenders import Contender
from bench.harness.figures import CPU_PER_MB, CPU_TIME, THROUGHPUT, TIME, Figures
from bench.harness.nodes import POLL_S, TIMEOUT_S

_KEYS = 1_000
_SEGMENT_BYTES = 4 << 20
_FREQUENT_LOG_TASKS = {
    "log.initial.task.delay.ms": "100",
    "log.cleaner.backoff.ms": "100",
    "log.retention.check.interval.ms": "100",
}
"""Start retention and compaction right away instead of after 30 seconds, and run them every 100 ms."""


@case("1,000 topics in one call")
def topics(contender: Contender) -> Figures:
    """Measure until a record is acknowledged in the last topic."""
    with contender.new() as nodes:
        nodes.start()

        def work() -> None:
            nodes.create([f"many-{number}" for number in range(1_000)])
            nodes.append("many-999", 100)

        return nodes.timed(work)


@case("compaction", once=True)
def compaction(contender: Contender) -> Figures:
    """Fill a log with many records per key, and time its compaction down to a tenth of the size."""
    held = {
        "cleanup.policy": "compact",
        "min.cleanable.dirty.ratio": "0.01",
        "min.compaction.lag.ms": "86400000",
    }
    nodes = contender.shared(settings=_FREQUENT_LOG_TASKS)
    count = int(200_000 * contender.scale)

    with nodes.topic(configs={"segment.bytes": str(_SEGMENT_BYTES)} | held) as topic:
        _fill(nodes.bootstrap, topic, count)
        log = nodes.each[0].directory / f"data/{topic}-0"
        left_bytes = count * 100 + _SEGMENT_BYTES  # the active segment isn't compacted

        def work() -> None:
            _alter(nodes.bootstrap, topic, {"min.compaction.lag.ms": "0"})
            wait_until(lambda: _size(log) < left_bytes, timeout_s=TIMEOUT_S, interval_s=POLL_S)

        figures = nodes.timed(work)

    megabytes = count / 1e3
    return {CPU_PER_MB: figures[CPU_TIME] / megabytes * 1e3, THROUGHPUT: megabytes / figures[TIME]}


def _size(log: Path) -> float:
    """Return the segments' total size in bytes, or infinity if one is deleted while we count."""
    try:
        return sum(segment.stat().st_size for segment in log.glob("*.log"))
    except FileNotFoundError:
        return inf


def _fill(bootstrap: str, topic: str, count: int) -> None:
    """Append about `count` records of 1 kB with 1,000 different keys."""
    producer = Producer({"bootstrap.servers": bootstrap, "log_level": 0})
    messages = [{"key": str(number), "value": bytes(1_000)} for number in range(_KEYS)]
    while count > 0:
        count -= producer.produce_batch(topic, messages)
        producer.poll(0.001)
    assert producer.flush(120) == 0, "every record is acknowledged"


def _alter(bootstrap: str, topic: str, configs: dict[str, str]) -> None:
    entries = [
        ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET)
        for name, value in configs.items()
    ]
    resource = ConfigResource(ConfigResource.Type.TOPIC, topic, incremental_configs=entries)
    admin = AdminClient({"bootstrap.servers": bootstrap})
    admin.incremental_alter_configs([resource])[resource].result(30)


CASES = [topics, compaction]
