"""Lets asynchronous calls overlap, without changing the order in which any step sees records.

A task's steps are divided into stages, with each asynchronous step ending its stage. A batch of records
passes through one stage at a time. Records that are forwarded to a later stage wait in a single queue, in
their original order.

For example, take `orders.map_values_async(check).join(beds, …)`. Stage 0 contains the two sources and
`check`. Stage 1 contains the join, and also the `beds` table, because the join reads its store. For the batch
(order 1, new bed, order 2), both `check` calls run concurrently. Stage 1 then receives order 1, the new bed
and order 2, in that order.
"""

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from functools import partial
from itertools import groupby, permutations
from typing import Any, Final, NamedTuple

from ottla.protocol.records.records import Header
from ottla.streams.topology.graph import Source, Subtopology, Topology
from ottla.streams.topology.work import TaskActivity, Work

_NO_OWNER: Final = 0
"""The placeholder owner for steps in the final stage. These steps write dead letters, so they must never be
skipped."""


@dataclass(slots=True)
class Call:
    """One call made by an asynchronous step."""

    step: str
    work: Work
    key: Any
    function: partial[Awaitable[Any]]
    result: Any = None
    error: Exception | None = None
    """The error that causes the work to be skipped, if any."""
    has_ended: bool = False
    """Whether the call has finished. It is False after a failure that will be retried."""

    def outcome(self) -> Any:
        """Return the result, or raise the error."""
        assert self.has_ended, "a stage runs after its calls"
        if self.error is not None:
            raise self.error
        return self.result


class QueuedStep(NamedTuple):
    """A queued step call, which runs when the batch reaches the step's pipeline stage."""

    stage: int
    work: Work
    headers: tuple[Header, ...]
    run: Callable[[], object]
    call: Call | None
    """The call that must finish before `run` is called."""


class Pipeline:
    """A task's stages and their queue. A task without asynchronous steps has only stage 0."""

    def __init__(self, topology: Topology, subtopology: Subtopology, current: TaskActivity) -> None:
        names = [node.name for node in subtopology.nodes]
        self.concurrency = {
            name: topology.async_steps[name] for name in names if name in topology.async_steps
        }
        """The maximum number of concurrent calls for each asynchronous step."""

        stages = _assign_stages(topology, subtopology) if self.concurrency else None
        self.can_overlap = stages is not None
        """Whether a record may start while earlier records are still waiting for calls."""
        self.stages = stages or dict.fromkeys(names, 0)
        """The stage number of each step, by step name."""
        self.final_stage = max(self.stages.values()) + 1 if self.concurrency else 0
        """The last stage. If the task has asynchronous steps, this is an extra stage after all steps."""
        self.timer_stage = max((self.stages.get(name, 0) for name in topology.timed_steps), default=0)
        """The stage that contains the steps that can set timers."""
        self._store_stages = {
            store: self.stages[node.name] for node in subtopology.nodes for store in node.stores
        }
        self.keeps_early_effects = bool(self.concurrency) and (
            not self.can_overlap or any(stage < self.final_stage - 1 for stage in self._store_stages.values())
        )
        """Whether a record can modify a store before an asynchronous call. If so, skipping the record won't
        undo the change."""

        self._current = current
        self.queue: list[QueuedStep] = []
        self.is_halted = False
        """Whether a failed call is waiting to be retried. The queue and the other calls' results are kept
        meanwhile."""
        self.has_progressed = False
        """Whether any call succeeded in the most recent retry after a halt."""

    def stage_of_store(self, store: str) -> int:
        return self._store_stages[store]

    def connect(self, from_stage: int, to_stage: int, handler: Callable[..., None]) -> Callable[..., None]:
        """Return a function through which one stage calls a `handler` in the same or a later stage."""
        if from_stage == to_stage:
            return handler
        return lambda *arguments: self.enqueue(to_stage, partial(handler, *arguments))

    def enqueue(self, stage: int, run: Callable[[], object], call: Call | None = None) -> None:
        """Queue `run` for `stage`, on behalf of the current work."""
        self.queue.append(QueuedStep(stage, self._current.work, self._current.headers, run, call))

    def call(
        self, step: str, key: Any, function: partial[Awaitable[Any]], finish: Callable[[Any], None]
    ) -> None:
        """See `ProcessorContext.call`."""
        call = Call(step, self._current.work, key, function)
        self.enqueue(self.stages[step], lambda: finish(call.outcome()), call)

    def run_last(self, run: Callable[[], object]) -> None:
        """Call `run` after all stages, even if the current work is skipped."""
        if self.final_stage:
            self.queue.append(QueuedStep(self.final_stage, self._current.work, (), run, None))
        else:
            run()

    def calls(self) -> list[Call]:
        """Return the calls that must finish before the next stage can run."""
        return [step.call for step in self.queue if step.call is not None and not step.call.has_ended]

    def run_next_stage(self, run: Callable[[Work, Callable[[], object]], bool]) -> None:
        """Run the earliest stage's queued steps, once its calls have finished.

        `run` is `WorkRunner.run`. If it skips a piece of work, that work's later steps are removed from the
        queue.
        """
        queue = self.queue
        self.queue = []
        stage = min(step.stage for step in queue)
        skipped = set[int]()

        for owner, group in groupby(queue, self._owner_of):
            steps = list(group)
            if owner == _NO_OWNER:
                self._run(steps, stage)
            elif owner not in skipped and not run(steps[0].work, partial(self._run, steps, stage)):
                skipped.add(owner)

        self.queue = [step for step in self.queue if self._owner_of(step) not in skipped]

    def _owner_of(self, step: QueuedStep) -> int:
        return _NO_OWNER if step.stage == self.final_stage else id(step.work)

    def _run(self, steps: Iterable[QueuedStep], stage: int) -> None:
        for step in steps:
            if step.stage == stage:
                self._current.headers = step.headers
                step.run()
            else:
                self.queue.append(step)


def _assign_stages(topology: Topology, subtopology: Subtopology) -> dict[str, int] | None:
    """Return the latest possible stage of each step, or None if records must not overlap.

    Records must not overlap if steps before and after an asynchronous step share state.
    """
    if topology.can_skip_records and topology.decoded_tables(subtopology):
        return None  # the table applies a skipped record immediately, whichever stage failed

    nodes = subtopology.nodes
    constraints = [
        (parent, node.name, int(parent in topology.async_steps)) for node in nodes for parent in node.parents
    ]
    constraints += [
        (one, other, 0) for steps in _sharing(topology, subtopology) for one, other in permutations(steps, 2)
    ]
    constraints += [
        (source.name, node.name, 0) for source in nodes if isinstance(source, Source) for node in nodes
    ]

    stages = {node.name: 0 for node in nodes}
    for _ in nodes:  # as in Bellman-Ford, only a cycle would need more rounds
        before = stages.copy()
        for earlier, later, distance in constraints:
            stages[earlier] = min(stages[earlier], stages[later] - distance)
        if stages == before:
            first = min(stages.values())
            return {name: stage - first for name, stage in stages.items()}
    return None


def _sharing(topology: Topology, subtopology: Subtopology) -> Iterable[list[str]]:
    """Yield each group of steps that share a store. The steps that use timers also form a group."""
    for store in subtopology.stores:
        yield [node.name for node in subtopology.nodes if store in node.stores]
    yield [node.name for node in subtopology.nodes if node.name in topology.timed_steps]
