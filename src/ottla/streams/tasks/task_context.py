"""Connects one step with its task."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Literal

from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.records import Header
from ottla.streams.processors.copying import with_copies
from ottla.streams.tasks.repeats import TimerCall
from ottla.streams.topology.graph import Node, RecordHandler, ReleaseHandler, Sink, Topology
from ottla.streams.topology.timers import Timer, TimerCallback
from ottla.streams.topology.user_function import discard

if TYPE_CHECKING:
    from ottla.streams.tasks.task import StreamTask


class TaskContext:
    """The `ProcessorContext` of one node."""

    def __init__(self, task: "StreamTask", node: Node) -> None:
        self._task = task
        self._node = node
        self.partition = task.partition
        self.call = partial(task.pipeline.call, node.name)
        self.saved_time = task.saved_time
        self._name = next(iter(node.stores), node.name)
        """The name of this step in failure reports.

        The store name is preferred, because users do not know the generated step names.
        """
        self.forward = self._connect(task.children(node))
        if serdes := task.topology.cached_serdes(node.name):
            self.forward = task.cache.holding_back(self.forward, *serdes)
        if node.name in task.topology.timed_steps:
            self.forward = self._without_repeats(self.forward)
        self.only_writes = all(map(partial(_is_plain_sink, task, node), task.topology.children(node.name)))
        self.shared_stores = [name for name in node.stores if name in task.topology.stores_after(node.name)]
        self.record = lambda: task.record
        late_steps = task.children(node, for_late_records=True)
        is_reported = node.name in task.topology.reports_late
        self.pass_late = self._report_late if is_reported else self._connect(late_steps)
        self.wants_late = is_reported or bool(late_steps)

    def _report_late(self, key: Any, value: Any, timestamp: int) -> None:
        self._task.report_late(self._task.topology.reports_late[self._node.name])

    def isolate(self, release: ReleaseHandler) -> ReleaseHandler:
        return self._task.isolate(self._name, self._without_repeats(release))

    def _without_repeats(self, forward: Callable[..., None]) -> Callable[..., None]:
        if _has_later_processor(self._task.topology, self._node):  # it can keep state in its attributes
            return forward
        return self._task.without_repeats(self._node.name, forward)

    def child(self, name: str) -> RecordHandler:
        return self._task.child(self._node, name)

    def store(self, name: str) -> Any:
        if name in self._task.global_stores:
            return self._task.global_stores[name]
        if name not in self._node.stores:
            raise ValueError(
                f"{self._node.name} has no store {name!r}. Pass the store or its table to this step."
            )
        return self._task.stores[name]

    def drop(self) -> None:
        self._task.dropped_records += 1

    def headers(self) -> Sequence[Header]:
        return self._task.headers

    def set_headers(self, headers: Sequence[Header]) -> None:
        self._task.headers = tuple(headers)

    def call_every(
        self, interval_ms: int, function: TimerCallback, clock: Literal["wall", "stream"]
    ) -> Timer:
        call = partial(self._task.run_timer, self._name, function)
        timers = self._task.timers[clock]
        if clock == "wall":
            return self._add_wall_timer(interval_ms, call)
        # The first multiple of the interval after the stream time before the current record.
        return timers.add((timers.handled_ms // interval_ms + 1) * interval_ms, interval_ms, call)

    def _add_wall_timer(self, interval_ms: int, function: TimerCallback) -> Timer:
        """Add a timer. If its last call has failed, it first repeats that call, with the same time."""
        task = self._task
        successes = task.repeats.successes.get((TopicPartition(self._name, task.partition), -1))
        failed = successes.timer_call if successes else None
        repeated_ms = [failed.now_ms] if failed and failed.interval_ms == interval_ms else []

        def call(now_ms: int) -> None:
            now_ms = repeated_ms.pop() if repeated_ms else now_ms
            task.repeats.timer_calls[self._name] = TimerCall(interval_ms, now_ms)
            function(now_ms)

        return task.timers["wall"].add(task.now_ms + (0 if repeated_ms else interval_ms), interval_ms, call)

    def call_when_caught_up(self, interval_ms: int, function: TimerCallback) -> None:
        task = self._task
        task.idle_timers.add(task.now_ms, interval_ms, partial(task.run_idle_timer, self._name, function))

    def _connect(self, children: Sequence[Node]) -> RecordHandler:
        """Return a function that passes a record to `children`. Branches that could change it get copies."""
        if not children:
            return discard
        if len(children) == 1:
            return self.child(children[0].name)
        branches = []
        for child in children:
            process = self.child(child.name)
            branches.append(
                process if _is_plain_sink(self._task, self._node, child) else with_copies(process)
            )
        return partial(_forward_to_all, branches)


def _has_later_processor(topology: Topology, node: Node) -> bool:
    return any(
        child.name in topology.timed_steps or _has_later_processor(topology, child)
        for child in topology.children(node.name)
    )


def _is_plain_sink(task: "StreamTask", parent: Node, child: Node) -> bool:
    stages = task.pipeline.stages
    return isinstance(child, Sink) and child.partitioner is None and stages[child.name] == stages[parent.name]


def _forward_to_all(children: Sequence[Callable[..., None]], key: Any, value: Any, timestamp: int) -> None:
    for process in children:
        process(key, value, timestamp)
