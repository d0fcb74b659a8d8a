"""Tests that a runner appends decisions in batches, responds on commit, and rolls back its state after a
failure."""

import asyncio
from collections.abc import Sequence
from typing import Any, NamedTuple

import pytest

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import Ticket
from ottla.server.core.state_machine.decision import Command, Context, Timer
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.machine_runner import MachineRunner

Response = int | str
REFUSED = "NOT_COORDINATOR"
TOO_LARGE = 1_000
SoftState = tuple[Ticket, ...]


class SumContext(Context[int, SoftState]):
    """State: a sum. Soft state: the tickets of commands that wait."""

    def __init__(self, state: int, soft: SoftState, ticket: Ticket, now: Now) -> None:
        super().__init__(soft, ticket, now)
        self.state = state


class Add(NamedTuple):
    """Adds a number. The response to this and all waiting commands is the sum."""

    number: int

    def decide(self, context: SumContext) -> Response:
        for ticket in context.soft:
            context.respond(ticket, context.state + self.number)
        context.soft = ()
        context.write(self.number)
        return context.state + self.number

    def refused(self, error: ApiError) -> Response:
        return error.code.name


class Wait(NamedTuple):
    """Waits for the response of the next Add."""

    def decide(self, context: SumContext) -> Response | None:
        context.soft = (*context.soft, context.ticket)
        return None

    def refused(self, error: ApiError) -> Response:
        return error.code.name


class Remind(NamedTuple):
    """Sets a timer that adds 100."""

    deadline_ms: int
    awaits_commit: bool = False

    def decide(self, context: SumContext) -> Response:
        context.timers["reminder"] = Timer(self.deadline_ms, AddLater(100), self.awaits_commit)
        return "set"

    def refused(self, error: ApiError) -> Response:
        return error.code.name


class AddLater(NamedTuple):
    """An event, which has no response."""

    number: int

    def decide(self, context: SumContext) -> None:
        context.write(self.number)


class Sum:
    def decide(self, state: int, soft: SoftState, command: Any, ticket: Ticket, now: Now) -> SumContext:
        context = SumContext(state, soft, ticket, now)
        context.run(command)
        return context

    def apply_all(self, state: int, records: Sequence[int]) -> int:
        return state + sum(records)

    def forget(self, soft: SoftState, tickets: frozenset[Ticket]) -> SoftState:
        return tuple(ticket for ticket in soft if ticket not in tickets)


class Log:
    """A log that commits and fails on demand."""

    def __init__(self) -> None:
        self.appends: list[list[int]] = []
        self.committed_end = 0
        self.broken = False
        self.fault: Exception | None = None

    def fits(self, records: Sequence[int]) -> bool:
        return all(record < TOO_LARGE for record in records)

    def append(self, records: Sequence[int]) -> int:
        if self.fault is not None:
            raise self.fault
        if self.broken:
            raise ApiError(ErrorCode.NOT_COORDINATOR)
        self.appends.append(list(records))
        return sum(map(len, self.appends))


class Bench:
    def __init__(self, commit_timeout_ms: int = 5) -> None:
        clock = Clock()
        self.log, self.deadlines = Log(), Deadlines(clock)
        self.runner: MachineRunner[int, SoftState, int] = MachineRunner(
            Sum(),
            self.log,
            state=0,
            soft=(),
            timers={},
            clock=clock,
            deadlines=self.deadlines,
            commit_timeout_ms=commit_timeout_ms,
        )
        self.heard: list[Any] = []

    def submit(self, command: Command[SumContext, Response]) -> Deferred[Response]:
        deferred = self.runner.submit(command)
        deferred.on_result(self.heard.append)
        return deferred

    def commit(self) -> None:
        self.log.committed_end = sum(map(len, self.log.appends))
        self.runner.committed(self.log.committed_end)


async def an_iteration() -> None:
    await asyncio.sleep(0)


def test_decisions_from_one_iteration_are_appended_together_and_complete_on_commit() -> None:
    async def run() -> None:
        bench = Bench()
        bench.submit(Add(1))
        bench.submit(Add(2))
        assert bench.runner.state == 3
        await an_iteration()
        assert bench.log.appends == [[1, 2]]
        assert bench.heard == []
        bench.commit()
        assert bench.heard == [1, 3]

    asyncio.run(run())


def test_deadlines_for_committed_commands_do_not_accumulate() -> None:
    async def run() -> None:
        bench = Bench(commit_timeout_ms=600_000)
        for _ in range(3_000):
            bench.submit(Add(1))
            await an_iteration()
            bench.commit()
        assert len(bench.deadlines) < 1_500

    asyncio.run(run())


def test_a_failed_append_rolls_back_the_state_and_rejects_its_commands() -> None:
    async def run() -> None:
        bench = Bench()
        bench.submit(Add(5))
        await an_iteration()
        bench.commit()
        bench.log.broken = True
        bench.submit(Add(1))
        bench.submit(Add(2))
        await an_iteration()
        assert bench.runner.state == 5
        assert bench.heard == [5, REFUSED, REFUSED]

    asyncio.run(run())


def test_a_bug_in_the_log_rolls_back_the_state_and_is_reported() -> None:
    async def run() -> None:
        faults: list[object] = []
        asyncio.get_running_loop().set_exception_handler(lambda _, told: faults.append(told["exception"]))
        bench = Bench()
        bench.log.fault = ZeroDivisionError()
        bench.submit(Add(1))
        await an_iteration()
        assert bench.runner.state == 0
        assert bench.heard == ["UNKNOWN_SERVER_ERROR"]
        assert faults == [bench.log.fault]

    asyncio.run(run())


def test_a_waiting_command_rejected_by_a_failed_append_is_not_answered_twice() -> None:
    async def run() -> None:
        bench = Bench()
        bench.submit(Wait())
        await an_iteration()
        bench.log.broken = True
        bench.submit(Add(1))
        await an_iteration()
        bench.log.broken = False
        bench.submit(Add(2))
        await an_iteration()
        bench.commit()
        assert [response for response in bench.heard if isinstance(response, int)] == [2]
        assert len(bench.heard) == 3

    asyncio.run(run())


def test_a_command_without_records_completes_immediately() -> None:
    async def run() -> None:
        bench = Bench()
        bench.submit(Remind(2**40))
        assert bench.heard == ["set"]
        bench.submit(Add(1))
        bench.submit(Remind(2**41))
        assert bench.heard == ["set"]
        bench.log.broken = True
        await an_iteration()
        assert bench.heard == ["set", REFUSED, REFUSED]
        bench.runner.close(ErrorCode.NOT_COORDINATOR)

    asyncio.run(run())


def test_a_response_without_records_waits_until_earlier_records_are_committed() -> None:
    async def run() -> None:
        bench = Bench()
        bench.submit(Add(1))
        await an_iteration()
        bench.submit(Remind(2**40))
        await an_iteration()
        assert bench.heard == []
        bench.commit()
        assert bench.heard == [1, "set"]
        bench.runner.close(ErrorCode.NOT_COORDINATOR)

    asyncio.run(run())


def test_a_timer_event_is_processed_when_the_timer_fires() -> None:
    async def run() -> None:
        bench = Bench()
        bench.submit(Remind(0))
        for _ in range(10):
            await asyncio.sleep(0.001)
        assert bench.runner.state == 100

    asyncio.run(run())


def test_a_timer_can_wait_for_earlier_appends_to_commit_but_not_its_own() -> None:
    async def run() -> None:
        bench = Bench()
        bench.submit(Add(1))
        await an_iteration()
        bench.submit(Add(2))
        bench.submit(Remind(2**40, awaits_commit=True))
        await an_iteration()
        bench.runner._fire("reminder")
        assert bench.runner.state == 3
        bench.runner.committed(1)
        bench.runner._fire("reminder")
        assert bench.runner.state == 103
        bench.runner.close(ErrorCode.NOT_COORDINATOR)

    asyncio.run(run())


def test_an_event_is_processed_again_after_a_failed_append() -> None:
    async def run() -> None:
        bench = Bench()
        bench.log.broken = True
        bench.runner.post(AddLater(1))
        bench.runner.post(AddLater(2))
        await an_iteration()
        assert bench.runner.state == 0
        bench.log.broken = False
        for key in list(bench.runner._timers):
            bench.runner._fire(key)
        assert bench.runner.state == 3

    asyncio.run(run())


def test_a_timer_reset_by_a_pending_decision_does_not_fire() -> None:
    async def run() -> None:
        bench = Bench()
        bench.submit(Remind(2**40))
        bench.submit(Add(0))  # starts a batch
        bench.submit(Remind(2**41))
        bench.runner._fire("reminder")
        await an_iteration()
        assert bench.runner.state == 0
        bench.runner.close(ErrorCode.NOT_COORDINATOR)

    asyncio.run(run())


def test_a_closed_runner_rejects_all_pending_commands() -> None:
    async def run() -> None:
        bench = Bench()
        bench.submit(Wait())
        bench.submit(Add(1))
        bench.runner.close(ErrorCode.NOT_COORDINATOR)
        assert bench.heard == [REFUSED, REFUSED]
        await an_iteration()
        assert bench.log.appends == []

    asyncio.run(run())


def test_a_command_that_is_not_committed_in_time_is_rejected_once() -> None:
    async def run() -> None:
        bench = Bench()
        bench.submit(Add(1))
        await asyncio.sleep(0.02)
        assert bench.heard == ["COORDINATOR_NOT_AVAILABLE"]
        bench.commit()
        assert bench.heard == ["COORDINATOR_NOT_AVAILABLE"]
        assert bench.runner.state == 1

    asyncio.run(run())


def test_a_decision_with_an_oversized_record_rejects_its_commands_once() -> None:
    async def run() -> None:
        bench = Bench()
        bench.submit(Wait())
        bench.runner.post(AddLater(1))
        bench.submit(Add(TOO_LARGE))
        assert bench.heard == ["UNKNOWN_SERVER_ERROR"] * 2
        bench.log.broken = True
        await an_iteration()
        bench.log.broken = False
        bench.submit(Add(2))
        await an_iteration()
        bench.commit()
        assert bench.heard == ["UNKNOWN_SERVER_ERROR"] * 2 + [2]

    asyncio.run(run())


def test_a_closed_runner_ignores_events() -> None:
    async def run() -> None:
        bench = Bench()
        bench.runner.close(ErrorCode.NOT_COORDINATOR)
        bench.runner.post(AddLater(1))
        await an_iteration()
        assert (bench.runner.state, bench.log.appends) == (0, [])

    asyncio.run(run())


class Crash(Add):
    """Raises an exception after it has written its number."""

    def decide(self, context: SumContext) -> Response:
        super().decide(context)
        raise ValueError("a bug")


def test_a_command_that_raises_changes_nothing_and_does_not_affect_the_next() -> None:
    async def run() -> None:
        bench = Bench()
        with pytest.raises(ValueError, match="a bug"):
            bench.submit(Crash(1))
        bench.submit(Add(2))
        await an_iteration()
        bench.commit()
        assert (bench.log.appends, bench.heard) == ([[2]], [2])

    asyncio.run(run())
