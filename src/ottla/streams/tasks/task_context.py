"""Connects a task's steps to each other and to the task."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Literal

from ottla.protocol.records.records import Header
from ottla.streams.processors.deep_copy import with_copies
from ottla.streams.processors.expired_windows import stop_at_expired_windows
from ottla.streams.tasks.call_memo import WallTimerCall
from ottla.streams.tasks.sinks import start_sink
from ottla.streams.topology.graph import (
    ChoosingSink,
    Node,
    Processor,
    RecordHandler,
    ReleaseHandler,
    Sink,
    Source,
    Topology,
)
from ottla.streams.topology.ordering import ordered_topics_after
from ottla.streams.topology.timers import Timer, TimerCallback
from ottla.streams.topology.user_function import discard
from ottla.streams.topology.work import HeldResult, StepWork, TimerCall, position_of

if TYPE_CHECKING:
    from ottla.client.core.consumer.record import RawRecord
    from ottla.streams.tasks.task import StreamTask


class Steps:
    """Starts a task's steps on demand, so that a step with several parents starts only once."""

    def __init__(self, task: "StreamTask", global_stores: Mapping[str, Any]) -> None:
        self.task = task
        self.global_stores = global_stores
        self._started: dict[str, RecordHandler] = {}

    def handler(self, node: Node) -> RecordHandler:
        """Return the function that processes a node's records."""
        if node.name not in self._started:
            assert not isinstance(node, Source), "sources have no parents"
            task = self.task
            match node:
                case Sink() | ChoosingSink():
                    process = start_sink(node, task.topology, task.current, task.effects.outputs.append)
                case Processor():
                    stores = {name: task.stores[name] for name in node.stores}
                    process = stop_at_expired_windows(node.start(TaskContext(self, node)), stores)
            self._started[node.name] = process
        return self._started[node.name]


class TaskContext:
    """The `ProcessorContext` implementation for one node."""

    def __init__(self, steps: Steps, node: Node) -> None:
        self._steps = steps
        self._task = task = steps.task
        self._node = node
        self.partition = task.partition
        self.call = partial(task.pipeline.call, node.name)
        self.task_stores = task.stores
        self.backfill = task.backfills.add
        self.saved_time = task.clock.saved_time
        self._name = next(iter(node.stores), node.name)
        """The name used for this step in failure reports.

        The store name is preferred, because users do not know the generated step names.
        """

        children = task.topology.children(node.name)
        late_steps = [child for child in children if isinstance(child, Processor) and child.gets_late_records]
        self.forward = self._connect([child for child in children if child not in late_steps])
        if serdes := task.topology.cached_serdes(node.name):
            self.forward = task.cache.caching_forwarder(self.forward, *serdes)
        if node.name in task.topology.timed_steps:
            self.forward = self._memoized(self.forward)

        self.only_writes = all(map(partial(_is_plain_sink, task, node), children))
        self.shared_stores = [name for name in node.stores if name in task.topology.stores_after(node.name)]

        is_reported = node.name in task.topology.reports_late
        self._forward_late = self._connect(late_steps)
        self.pass_late: RecordHandler = self._pass_late
        self.wants_late = is_reported or bool(late_steps)

    def record(self) -> "RawRecord | None":
        work = self._task.current.work
        return None if isinstance(work, StepWork) else work

    def _pass_late(self, key: Any, value: Any, timestamp: int) -> None:
        task = self._task
        if cause := task.clock.explain_late(timestamp):
            task.runner.late_cause = cause
        if step := task.topology.reports_late.get(self._node.name):
            task.runner.report_late(step, cause)
        else:
            self._forward_late(key, value, timestamp)

    def isolate(self, release: ReleaseHandler) -> ReleaseHandler:
        release = self._memoized(release)

        def isolated(key: bytes, value: bytes | None, *others: Any) -> None:
            result = HeldResult(self._name, self.partition, key, value, self._task.current.headers)
            self._run_alone(result, partial(release, key, value, *others))

        return isolated

    def _run_alone(self, work: TimerCall | HeldResult, steps: Callable[[], object]) -> None:
        """Run work that is retried or skipped on its own, regardless of which record triggered it."""
        self._task.memo.passed.add(position_of(work))
        self._task.runner.begin(work, steps)

    def _memoized(self, forward: Callable[..., None]) -> Callable[..., None]:
        """Wrap `forward` so that a retry reuses its earlier results instead of calling later steps.

        This works only if the later steps have no other effect on the task. Because those steps may read
        tables, their results are valid only while the task's offsets stay the same.
        """
        task = self._task
        if _has_later_processor(task.topology, self._node):  # a processor may keep state in its attributes
            return forward
        memo = task.memo
        effects = task.effects

        def forward_once(*arguments: Any) -> None:
            slot = None
            if memo.successes:
                offsets = repr(sorted(task.offsets.items()))
                slot = memo.slot(
                    task.current.work, self._node.name, offsets, task.current.headers, *arguments
                )

            if slot is None:
                forward(*arguments)
            elif slot.id in slot.results:
                effects.outputs += slot.results[slot.id]
            else:
                before = effects.savepoint()
                forward(*arguments)
                if effects.savepoint()._replace(outputs=before.outputs) == before:
                    slot.results[slot.id] = effects.outputs[before.outputs :]

        return forward_once

    def child(self, name: str) -> RecordHandler:
        pipeline = self._task.pipeline
        handler = self._steps.handler(self._task.topology.nodes[name])
        return pipeline.connect(pipeline.stages[self._node.name], pipeline.stages[name], handler)

    def store(self, name: str) -> Any:
        if name in self._steps.global_stores:
            return self._steps.global_stores[name]
        if name not in self._node.stores:
            raise ValueError(
                f"{self._node.name} has no store {name!r}. Pass the store or its table to this step."
            )
        return self._task.stores[name]

    def drop(self) -> None:
        self._task.runner.dropped_records += 1

    def headers(self) -> Sequence[Header]:
        return self._task.current.headers

    def set_headers(self, headers: Sequence[Header]) -> None:
        self._task.current.headers = tuple(headers)

    def call_every(
        self, interval_ms: int, function: TimerCallback, clock: Literal["wall", "stream"]
    ) -> Timer:
        def call(now_ms: int) -> None:
            self._run_alone(TimerCall(self._name, self.partition), partial(function, now_ms))

        if clock == "wall":
            return self._add_wall_timer(interval_ms, call)
        # Fire at the first multiple of the interval after the stream time.
        first_ms = (self._task.clock.stream_time.ms // interval_ms + 1) * interval_ms
        return self._task.clock.stream_timers.add(first_ms, interval_ms, call)

    def _add_wall_timer(self, interval_ms: int, function: TimerCallback) -> Timer:
        """Add a timer. If its last call failed, that call is first repeated with the same time."""
        task = self._task
        successes = task.memo.successes.get(position_of(TimerCall(self._name, task.partition)))
        failed = successes.timer_call if successes else None
        # A later due time shows that the call has been committed since, possibly by another process.
        is_due = task.clock.wall_timers.restored_ms.get(interval_ms, 0) <= task.clock.now_ms
        repeated_ms = [failed.now_ms] if failed and failed.interval_ms == interval_ms and is_due else []

        def call(now_ms: int) -> None:
            now_ms = repeated_ms.pop() if repeated_ms else now_ms
            task.memo.timer_calls[self._name] = WallTimerCall(interval_ms, now_ms)
            function(now_ms)

        return task.clock.wall_timers.add(
            task.clock.now_ms + (0 if repeated_ms else interval_ms), interval_ms, call
        )

    def timer_result_ms(self) -> int:
        return self._task.clock.timer_result_ms

    def call_when_caught_up(
        self, interval_ms: int, function: Callable[[int], None], held_ms: Callable[[], int]
    ) -> None:
        def call(limit_ms: int) -> None:  # only releasing results marks the step's position as passed
            self._task.runner.run(TimerCall(self._name, self.partition), partial(function, limit_ms))

        clock = self._task.clock
        clock.idle_timers.add(clock.now_ms, interval_ms, call)
        for topic in sorted(ordered_topics_after(self._task.topology, self._node.name)):
            clock.idle_timers.holders.setdefault(topic, []).append(held_ms)

    def _connect(self, children: Sequence[Node]) -> RecordHandler:
        """Return a function that passes a record to `children`.

        The record is copied for any child that might mutate it.
        """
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
