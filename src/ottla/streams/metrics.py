"""Metrics of one process, with the names of Kafka Streams (KIP-444). They are updated once per batch."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from operator import itemgetter
from typing import Any, Final, NamedTuple

from ottla.link.consumer.record import RawRecord
from ottla.link.telemetry.metrics import ClientMetrics
from ottla.streams.results import Change, Output
from ottla.streams.task import Task
from ottla.streams.topology import Topology

_REBALANCING, _RUNNING, _NOT_RUNNING = 1, 2, 4
"""Values of `client-state` (KIP-1091)."""
_THREAD: Final = "stream-thread-metrics"
_NODE: Final = "stream-processor-node-metrics"
_TOPIC: Final = "stream-topic-metrics"


class MetricName(NamedTuple):
    """The name of a metric, its group, and the tags that this group has."""

    name: str
    group: str
    task_id: str | None = None
    subject: str | None = None
    """The name of the node, topic or store."""


class StreamsMetrics:
    """Measurements since the start of the process, or of each task."""

    def __init__(self, topology: Topology) -> None:
        self.pushed = ClientMetrics()
        """The metrics of client and thread since the last push to the brokers (KIP-1076)."""
        self._thread: dict[str, float] = {"process-total": 0, "poll-total": 0, "commit-total": 0}
        self._by_task: dict[Task, Counter[MetricName]] = {}
        self._stores = {topology.changelog(name): name for name in topology.stores}
        self._sources = {
            topology.topic(topic): source.name
            for subtopology in topology.subtopologies()
            for topic, source in subtopology.sources.items()
        }
        self.set_state(is_rebalancing=True)

    def values(self) -> dict[MetricName, float]:
        """Return all metrics. Other threads may call this, so it copies each dictionary before a loop."""
        gauges = self.pushed.gauges.copy().items()
        found = {MetricName(name.replace(".", "-"), "stream-metrics"): value for name, value in gauges}
        found |= {MetricName(name, _THREAD): value for name, value in self._thread.copy().items()}
        for task, totals in list(self._by_task.items()):
            found.update(totals)
            found[MetricName("dropped-records-total", "stream-task-metrics", task.id)] = task.dropped_records
        return found

    def set_state(self, *, is_rebalancing: bool = False, has_ended: bool = False) -> None:
        state = _NOT_RUNNING if has_ended else _REBALANCING if is_rebalancing else _RUNNING
        self.pushed.gauges |= {"client.state": state, "alive.stream.threads": int(not has_ended)}

    def set_tasks(self, tasks: Collection[Task]) -> None:
        """Count the tasks that have started or stopped, and remove the metrics of stopped tasks."""
        self._count("task-created", sum(task not in self._by_task for task in tasks))
        self._count("task-closed", sum(task not in tasks for task in self._by_task))
        self._by_task = {task: self._by_task.get(task, Counter()) for task in tasks}

    def measure(self, operation: str, duration_s: float, count: int = 1) -> None:
        """Add `count` operations that together took `duration_s`."""
        self._count(operation, count)
        values, latency_ms = self._thread, duration_s * 1000 / count
        average, maximum = f"{operation}-latency-avg", f"{operation}-latency-max"
        weight = count / values[f"{operation}-total"]
        values[average] = values.get(average, 0) * (1 - weight) + latency_ms * weight
        values[maximum] = max(values.get(maximum, 0), latency_ms)
        self.pushed.measure(f"thread.{operation}.latency", latency_ms)

    def count_batch(
        self, task: Task, records: Sequence[RawRecord], outputs: Sequence[Output], changes: Sequence[Change]
    ) -> None:
        """Add the records that a task has processed, and their results."""
        totals = self._by_task[task]
        totals[MetricName("process-total", "stream-task-metrics", task.id)] += len(records)
        for topic, count in _count_by_first(records).items():
            totals[MetricName("process-total", _NODE, task.id, self._sources[topic])] += count
            totals[MetricName("records-consumed-total", _TOPIC, task.id, topic)] += count
        for topic, count in _count_by_first(outputs).items():
            totals[MetricName("records-produced-total", _TOPIC, task.id, topic)] += count
        for (topic, _), count in _count_by_first(changes).items():
            totals[MetricName("put-total", "stream-state-metrics", task.id, self._stores[topic])] += count

    def _count(self, operation: str, count: int) -> None:
        self._thread[f"{operation}-total"] = self._thread.get(f"{operation}-total", 0) + count
        self.pushed.count(f"thread.{operation.replace('-', '.')}", count)


def _count_by_first(rows: Sequence[tuple[Any, ...]]) -> Mapping[Any, int]:
    """Count rows by their first field. Usually all have the same one, which is faster to check."""
    firsts = list(map(itemgetter(0), rows))
    return {firsts[0]: len(firsts)} if firsts and firsts.count(firsts[0]) == len(firsts) else Counter(firsts)
