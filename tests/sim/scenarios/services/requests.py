"""Simulates an operator who sends each request at an arbitrary moment to a reader that may block or crash."""

import asyncio
from contextlib import suppress
from typing import Final, NoReturn

from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.dead_letter import LetterId
from ottla.overview.dead_letters import DeadLetterTopic
from ottla.overview.findings import NotFound
from ottla.overview.reader_requests import (
    OffsetSelection,
    cancel_requests,
    execute_resend,
    plan_resend,
    plan_skip,
    skip,
)
from ottla.overview.readers import Readers
from ottla.protocol.ids import TopicPartition
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.services.dependency import Defect
from tests.sim.scenarios.services.records import FAILED, INPUT, PARTITION_COUNT, partition_of
from tests.sim.scenarios.services.scenario import ServiceRun

_RECORD_COUNT: Final = 24
_STEPS: Final = 16
_CALL_S: Final = 1
"""A call that begins this soon after a request may have been under way before it."""
_RESTART_S: Final = 5
_SERVING_S: Final = 100
"""Longer than a restart and every back-off."""


class RequestsRun(ServiceRun):
    """Checks that a reader follows each request, and that what the operator is told is true.

    First, a record crashes each process, and the operator skips it. Then the operator replays, sends again,
    discards, cancels and skips at random moments, while the calls for some records end in an outage.
    """

    async def _run_episodes(self) -> None:
        self._requests = Readers(cluster_of(self._producer))
        self._letters = DeadLetterTopic(cluster_of(self._producer), FAILED)
        self._requested: dict[int, int] = {}
        """The records that are replayed or sent again, each with its number of results before that."""
        self._withdrawn_s: dict[int, float] = {}
        """When the operator was told that a record is skipped, or that its request is withdrawn."""
        self._dependency.latency_s = self._random.choice([0.001, 0.05])
        while not self._requests.names():
            await asyncio.sleep(1)
            await self._requests.refresh()
        [self._name] = self._requests.names()
        await self._skip_crashing_record()
        await self._send_requests()
        for number, withdrawn_s in self._withdrawn_s.items():
            late_s = self._dependency.last_call_s.get(number, 0) - withdrawn_s
            if late_s > _CALL_S + self._kind.buffer_s:
                text = f"{number} had a call {late_s:.0f} s after it was skipped, discarded or cancelled"
                raise Violation(Invariant.FAILURE_POLICY, text)

    async def _operate(self) -> NoReturn:
        """Restart the process after a crash, as a service manager does."""
        while True:
            await self._dependency.crashed.wait()
            self._dependency.crashed.clear()
            self._end(self._readers[-1])
            await asyncio.sleep(_RESTART_S)
            self._start()

    def _check_progress(self) -> None:
        """Do nothing: only the requests have deadlines."""

    async def _skip_crashing_record(self) -> None:
        crashing, *invalid = self._random.sample(range(_RECORD_COUNT), _RECORD_COUNT // 2)
        self._dependency.defects = dict.fromkeys(invalid, Defect.INVALID) | {crashing: Defect.CRASHES}
        delay_s = self._random.uniform(0, self._random.choice([1, 30, 400]))
        self._plan = f"{crashing} crashes the process, and is skipped after {delay_s:.1f} s"
        await self._write(range(_RECORD_COUNT))
        await asyncio.sleep(delay_s)
        try:
            await self._skip(crashing)
        except NotFound as refusal:
            raise Violation(Invariant.LIVENESS, f"the skip is refused: {refusal}") from None
        await self._until(lambda: not self._checker.open_records, "a record does not end")
        await asyncio.sleep(_SERVING_S)  # for the replays of a share group

    async def _send_requests(self) -> None:
        random = self._random
        waiting = random.sample(range(_RECORD_COUNT), 4)
        self._dependency.defects = dict.fromkeys(waiting, Defect.BAD_GATEWAY)
        self._plan = f"{waiting} always get 502"
        steps = [self._request] * 6 + [
            self._withdraw,
            self._skip_replay,
        ]
        await self._request(waiting[0])
        for _ in range(_STEPS):
            await asyncio.sleep(random.uniform(0, random.choice([0.01, 1, 10])))
            if random.random() < 0.1:
                await random.choice([self._restart, self._upgrade, self._kill])()
            await random.choice(steps)(random.choice([*waiting, *range(_RECORD_COUNT)]))
        await self._await_results()
        for number in waiting:
            await random.choice([self._skip_replay, self._withdraw])(number)
        await self._await_results()

    async def _await_results(self) -> None:
        """Check that a request waits only behind a waiting request of its lane."""
        await asyncio.sleep(_SERVING_S)
        lane_of = self._kind.lane_of
        unfinished = self._unfinished()
        held = {lane_of(number) for number in unfinished if number in self._dependency.defects}
        if free := [number for number in unfinished if lane_of(number) not in held]:
            raise Violation(Invariant.LIVENESS, f"nothing holds up the requests for {free}")

    def _unfinished(self) -> list[int]:
        results = self._checker.results
        return [
            number
            for number, before in self._requested.items()
            if results.count(number) == before and number not in self._withdrawn_s
        ]

    async def _request(self, number: int) -> None:
        """Replay the dead letter of a record, or send the record again. A record gets only one request."""
        if number in self._requested or number in self._withdrawn_s:
            return
        self._requested[number] = self._checker.results.count(number)
        if ids := await self._open_letters(number):
            self._note("replay", number)
            await self._letters.replay(ids[:1])
        else:
            self._note("send again", number)
            partition, offset = _position_of(number)
            selection = OffsetSelection(partition.partition, offset, offset)
            await execute_resend(
                self._requests, await plan_resend(self._requests, self._name, INPUT, [selection]), 0
            )

    async def _withdraw(self, number: int) -> None:
        """Discard the dead letter of a requested record, or cancel all requests to send records again."""
        if number not in self._unfinished():
            return
        withdrawn = [number]
        if ids := await self._open_letters(number):
            self._note("discard", number)
            await self._letters.discard(ids)
        else:
            await self._requests.refresh()
            if self._requests.skips(self._name):  # it is unknown whether a cancellation comes before them
                return
            self._note("cancel", number)
            resends = [status.request for status in self._requests.resends() if status.is_open]
            positions = [(resend.partition, resend.start) for resend in resends]
            withdrawn = [other for other in self._unfinished() if _position_of(other) in positions]
            await cancel_requests(self._requests, self._name)
        self._withdrawn_s |= dict.fromkeys(withdrawn, self._world.loop.time())

    async def _skip_replay(self, number: int) -> None:
        if number in self._unfinished():
            with suppress(NotFound):  # it has just finished
                await self._skip(number)

    async def _skip(self, number: int) -> None:
        self._note("skip", number)
        await skip(self._requests, await plan_skip(self._requests, self._name, *_position_of(number)), 0)
        self._withdrawn_s[number] = self._world.loop.time()

    async def _open_letters(self, number: int) -> list[LetterId]:
        await self._letters.refresh()
        return list(filter(self._letters.is_open, self._letters.letters_of(*_position_of(number))))

    def _note(self, request: str, number: int) -> None:
        self._faults[request] += 1
        self._plan += f"; {request} {number}"


def _position_of(number: int) -> tuple[TopicPartition, int]:
    return TopicPartition(INPUT, partition_of(number)), number // PARTITION_COUNT
