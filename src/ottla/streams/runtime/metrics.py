"""A process's metrics, which use the Kafka Streams names (KIP-444) and are updated once per batch."""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from operator import itemgetter
from typing import Any, Final

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.health import WaitingRecord
from ottla.client.core.producer.batch import EncodedRecord
from ottla.client.runtime.ports import current_ports
from ottla.metrics.collector import Collector
from ottla.metrics.sensors import Latency, MetricName, Sensors
from ottla.streams.group.restore_progress import RestoreProgress
from ottla.streams.group.tasks import NO_TASKS, TaskId, Tasks
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topology.graph import Topology
from ottla.streams.topology.results import ChangelogEntry
from ottla.streams.topology.timers import TimerCallback

_REBALANCING = 1
_RUNNING = 2
_NOT_RUNNING = 4
"""Values of `client-state` (KIP-1091)."""
_THREAD: Final = "stream-thread-metrics"
_UPDATER: Final = "stream-state-updater-metrics"
_TASK: Final = "stream-task-metrics"
_NODE: Final = "stream-processor-node-metrics"
_TOPIC: Final = "stream-topic-metrics"
_SAMPLES_MAX: Final = 16
"""The number of records per batch that are sampled for end-to-end latency.

The last record is always sampled as well. Each sample costs 0.2 µs.
"""


class StreamsMetrics:
    """Collects metrics for a process, and for each task while it is assigned to that process."""

    def __init__(self, topology: Topology, waiting_records: Callable[[], Sequence[WaitingRecord]]) -> None:
        self._waiting_records = waiting_records
        self.pushed = Collector(current_ports().wall_s)
        """The client-level and thread-level metrics since the last push to the brokers (KIP-1076)."""
        self._now_s = asyncio.get_running_loop().time
        self._wall_s = current_ports().wall_s

        self._process_sensors = Sensors(self._now_s())
        for operation in ("process", "poll", "commit", "punctuate"):
            self._process_sensors.totals[MetricName(operation, _THREAD)] = 0

        self._by_task = defaultdict[str, Sensors](lambda: Sensors(self._now_s()))
        self._counted_drops: dict[StreamTask, int] = {}
        """For each running task, the `dropped_records` that have already been counted."""
        self._stores = {topology.changelog(name): name for name in topology.stores}
        self._sources = {
            topology.topic(topic): source.name
            for subtopology in topology.subtopologies()
            for topic, source in subtopology.sources.items()
        }

        self.set_state(is_rebalancing=True)
        self.update(NO_TASKS, is_paused=False)

    def values(self) -> dict[MetricName, float]:
        """Return all metrics. Dictionaries are copied first, because other threads may call this."""
        gauges = self.pushed.gauges.copy().items()
        metrics = {MetricName(name.replace(".", "-"), "stream-metrics"): value for name, value in gauges}
        stalled = sum(record.stalls_partition for record in self._waiting_records())
        metrics[MetricName("processing-stalled", "stream-metrics")] = stalled
        for sensors in (self._process_sensors, *self._by_task.values()):
            metrics |= sensors.values(self._now_s())
        return metrics

    def set_state(self, *, is_rebalancing: bool = False, has_ended: bool = False) -> None:
        if has_ended:
            state = _NOT_RUNNING
        elif is_rebalancing:
            state = _REBALANCING
        else:
            state = _RUNNING
        self.pushed.gauges |= {"client.state": state, "alive.stream.threads": int(not has_ended)}

    def set_tasks(self, tasks: Collection[StreamTask]) -> None:
        """Count the tasks that have started or stopped, and instrument the new tasks' timers."""
        created = [task for task in tasks if task not in self._counted_drops]
        self._count("task-created", len(created))
        self._count("task-closed", sum(task not in tasks for task in self._counted_drops))

        self._counted_drops = {task: self._counted_drops.get(task, 0) for task in tasks}
        for task in created:
            self._count_drops(task)
            for timers in (task.clock.wall_timers, task.clock.stream_timers):
                timers.call = partial(self._punctuate, task)

    def update(self, assigned: Tasks, *, is_paused: bool) -> None:
        """Count tasks by state and discard old measurements. Called between transactions."""
        running = len(self._counted_drops)
        self._process_sensors.gauges = {
            MetricName("active-restoring-tasks", _UPDATER): len(assigned.active) - running,
            MetricName("standby-updating-tasks", _UPDATER): len(assigned.copied),
            MetricName("active-paused-tasks", _UPDATER): running if is_paused else 0,
        }

        for id_ in self._by_task.keys() - map(str, assigned.active | assigned.copied):
            del self._by_task[id_]
        for sensors in (self._process_sensors, *self._by_task.values()):
            sensors.advance(self._now_s())

    def measure(self, operation: str, duration_s: float, count: int = 1) -> None:
        """Record that `count` operations took `duration_s` in total."""
        self._count(operation, count)
        latency_ms = duration_s * 1000 / count
        latency = Latency(count, duration_s * 1000, latency_ms, latency_ms)
        self._process_sensors.measure(MetricName(f"{operation}-latency", _THREAD), latency)
        self.pushed.measure(f"thread.{operation}.latency", latency_ms)

    def count_batch(
        self,
        task: StreamTask,
        records: Sequence[RawRecord],
        outputs: Sequence[EncodedRecord],
        changes: Sequence[ChangelogEntry],
    ) -> None:
        """Count the records that a task has processed, and their results."""
        totals = self._by_task[task.id].totals
        inputs = task.inputs()
        totals[MetricName("process", _TASK, task.id)] += len(records)

        consumed = {inputs[0].topic: len(records)} if len(inputs) == 1 else _count_by_first(records)
        for topic, count in consumed.items():
            totals[MetricName("process", _NODE, task.id, self._sources[topic])] += count
            totals[MetricName("records-consumed", _TOPIC, task.id, topic)] += count

        for topic, count in _count_by_first(outputs).items():
            totals[MetricName("records-produced", _TOPIC, task.id, topic)] += count
        for (topic, _), count in _count_by_first(changes).items():
            totals[MetricName("put", "stream-state-metrics", task.id, self._stores[topic])] += count

        self._count_drops(task)
        self._measure_e2e_latency(task, records)

    def count_restored(self, id_: TaskId, records: int, *, becomes_active: bool) -> None:
        """Count the changelog records that a restoring or standby task has applied (KIP-869)."""
        name = MetricName("restore" if becomes_active else "update", _TASK, str(id_))
        self._by_task[str(id_)].totals[name] += records
        self._process_sensors.totals[MetricName("restore-records", _UPDATER)] += records

    def set_progress(self, progress: RestoreProgress) -> None:
        name = MetricName("restore-remaining-records-total", _TASK, str(progress.task))
        self._by_task[str(progress.task)].gauges[name] = progress.total - progress.restored

    def _measure_e2e_latency(self, task: StreamTask, records: Sequence[RawRecord]) -> None:
        """Estimate each source's end-to-end latency from evenly spaced records plus the last one."""
        now_ms = self._wall_s() * 1000
        step = len(records) // _SAMPLES_MAX + 1
        by_topic = defaultdict[str, list[float]](list)
        for record in (*records[:-1:step], *records[-1:]):
            by_topic[record.topic].append(now_ms - record.timestamp)

        for topic, ages_ms in by_topic.items():
            name = MetricName("record-e2e-latency", _NODE, task.id, self._sources[topic])
            latency = Latency(len(ages_ms) * step, sum(ages_ms) * step, min(ages_ms), max(ages_ms))
            self._by_task[task.id].measure(name, latency)

    def _punctuate(self, task: StreamTask, function: TimerCallback, now_ms: int) -> None:
        started_s = self._now_s()
        function(now_ms)
        self.measure("punctuate", self._now_s() - started_s)
        self._count_drops(task)

    def _count_drops(self, task: StreamTask) -> None:
        new = task.runner.dropped_records - self._counted_drops[task]
        self._counted_drops[task] += new
        self._by_task[task.id].totals[MetricName("dropped-records", _TASK, task.id)] += new

    def _count(self, operation: str, count: int) -> None:
        self._process_sensors.totals[MetricName(operation, _THREAD)] += count
        self.pushed.count(f"thread.{operation.replace('-', '.')}", count)


def _count_by_first(rows: Sequence[tuple[Any, ...]]) -> Mapping[Any, int]:
    """Count rows by their first field.

    There is a fast path for the usual case, in which that field is the same in every row.
    """
    firsts = list(map(itemgetter(0), rows))
    return {firsts[0]: len(firsts)} if firsts and firsts.count(firsts[0]) == len(firsts) else Counter(firsts)
