"""Checks that a reader follows the failure policy, using only what its user could observe."""

from collections import Counter
from collections.abc import Iterable
from typing import Final

from ottla.client import Health
from ottla.client.core.dead_letter import DeadLetter
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.services.dependency import TEMPORARY, Condition, Defect, Dependency
from tests.sim.scenarios.services.kinds import Kind
from tests.sim.scenarios.services.records import number_at

_PAUSE_S: Final = 45
"""Longer than all retries of a record and every back-off, but shorter than the stall timeout."""
_STALL_S: Final = 75
"""The default stall timeout, and some time to notice it."""
_CALLS_IN_BATCHES_MAX: Final = 5
"""How often the call for a record may succeed, if failures of other records abort its batches."""
_BLOCKING: Final = (Defect.BAD_GATEWAY, Defect.HANGS, Defect.HANGS_ONCE, Defect.IGNORES_CANCELLATION)


class Checker:
    """The fate of each record. The methods named `check_…` raise Violation."""

    def __init__(self, kind: Kind, dependency: Dependency) -> None:
        self._kind = kind
        self._dependency = dependency
        self.written = 0
        self.results: list[int] = []
        self.letters: list[int] = []
        self.skipped: set[int] = set()
        self._replayed = Counter[int]()
        """For each record, how many of its dead letters the operator has replayed."""
        self._resent: dict[int, int] = {}
        """The records that the operator has sent again, each with the number of its results before that."""
        self._returning: set[int] = set()
        """The records whose deliveries in a share group are used up, and that return as replays.

        A share consumer handles replays one at a time, and without retries.
        """
        self._error_classes: dict[int, str] = {}
        self._interruptions = Counter[int]()
        """For each record, the number of kills and lost connections since it was written."""
        self._end_count = 0
        self._ready_s = 0
        """For how long the reader was ready since `_progress_s`."""
        self._progress_s = 0.0
        """When a record has last ended. After a disruption: when the reader must have recovered."""
        self._obstacle_s = 0.0
        """When the dependency has last prevented all progress."""

    def add_letter(self, letter: DeadLetter) -> None:
        offset = letter.number("offset")
        assert offset is not None, "each dead letter names its origin"
        number = number_at(letter.origin, offset)
        if letter.error_class == "LastDelivery":
            self._returning.add(number)
        else:
            self.letters.append(number)
            self._error_classes[number] = letter.error_class

    def before_replays(self) -> None:
        """Expect a result for each dead letter."""
        self._replayed = Counter(self.letters)

    def before_resend(self, numbers: Iterable[int]) -> None:
        """Expect one more result for each of these records."""
        self._resent = {number: self.results.count(number) for number in numbers}

    @property
    def has_open_letters(self) -> bool:
        return len(self.letters) > self._replayed.total()

    def allow_repeats(self) -> None:
        """Called for a fault after which the reader can't know what it has handled."""
        self._interruptions.update(range(self.written))

    def expect_progress_from(self, time_s: float) -> None:
        self._progress_s = max(self._progress_s, time_s)

    @property
    def open_records(self) -> list[int]:
        """The records that have no result yet, except for dead letters that are not being replayed."""
        ended = {*(Counter(self.results) - Counter(self._resent)), *(Counter(self.letters) - self._replayed)}
        return [number for number in range(self.written) if number not in ended]

    def check_progress(self, health: Health, now_s: float, *, has_brokers: bool) -> None:
        """Check that a record waits only if it must, and that the health says so. Call it every second."""
        dependency = self._dependency
        waiting = self.open_records
        end_count = len(self.results) + len(self.letters)
        if end_count > self._end_count or not waiting:
            self._end_count = end_count
            self.expect_progress_from(now_s)
        self._ready_s = 0 if now_s <= self._progress_s + 1 else self._ready_s + health.is_ready
        is_slot_taken = dependency.hanging and not self._kind.is_concurrent
        if dependency.condition is Condition.UNAVAILABLE or is_slot_taken or not has_brokers:
            self._obstacle_s = now_s
        if self._ready_s > _STALL_S:
            raise Violation(Invariant.READINESS, f"the reader is ready, but {_some(waiting)} wait")
        if now_s > max(self._progress_s, self._obstacle_s) + _PAUSE_S:
            if free := [number for number in waiting if not self._is_blocked(number, waiting)]:
                raise Violation(Invariant.LIVENESS, f"nothing holds up {_some(free)}; the reader is {health}")
            for record in health.waiting_records:
                if dependency.defects.get(number_at(record.partition, record.offset)) not in _BLOCKING:
                    raise Violation(Invariant.READINESS, f"the health names the wrong record: {record}")

    def _is_blocked(self, number: int, waiting: Iterable[int]) -> bool:
        lane_of = self._kind.lane_of
        return any(
            lane_of(other) == lane_of(number) or {other, number} <= self._returning
            for other in waiting
            if self._dependency.defects.get(other) in _BLOCKING
            and (other <= number or not self._kind.keeps_order)
        )

    def check_letters(self, numbers: Iterable[int]) -> None:
        """Check that each dead letter of these records has a reason. They must still have their defects."""
        for number in sorted(set(numbers).intersection(self.letters) - self.skipped):
            defect = self._dependency.defects.get(number)
            has_retries = self._kind.has_retries and number not in self._returning
            if defect in (None, Defect.BAD_GATEWAY) or (defect in TEMPORARY and has_retries):
                text = f"{number} is a dead letter after {self._error_classes[number]}"
                raise Violation(Invariant.FAILURE_POLICY, text)

    def check_repeats(self, restarts: Counter[int]) -> None:
        """Check how often each record was handled. `restarts` has the orderly restarts while it was open."""
        kind = self._kind
        results = Counter(self.results)
        letters = Counter(self.letters)
        for number in range(self.written):
            calls = self._dependency.successes[number]
            excuses = self._interruptions[number] + (number in self._dependency.have_hung | self.skipped)
            text = f"{number} has {results[number]} results, {letters[number]} dead letters, {calls} calls"
            is_resent = number in self._resent
            is_replayed = is_resent or number in self._replayed
            ends = results[number] + letters[number] - self._replayed[number] - is_resent
            if kind.is_exactly_once and kind.has_output and ends > 1:
                raise Violation(Invariant.EXACTLY_ONCE, text)
            if kind.is_exactly_once and results[number] > 1 + is_resent and not (is_replayed and excuses):
                raise Violation(Invariant.EXACTLY_ONCE, text)
            if letters[number] and ends > 1 and not excuses:
                raise Violation(Invariant.FAILURE_POLICY, text)
            calls_max = 1 + is_resent + excuses
            if kind.works_in_batches:
                calls_max = calls_max * _CALLS_IN_BATCHES_MAX + restarts[number]
            if calls > calls_max:
                raise Violation(Invariant.FAILURE_POLICY, text)

    def check_order(self) -> None:
        """Check the first result of each record. A record with a dead letter has left its lane."""
        newest: dict[object, int] = {}
        for number in dict.fromkeys(self.results):
            if self._kind.keeps_order and number not in self.letters:
                lane = self._kind.lane_of(number)
                if newest.get(lane, -1) > number:
                    raise Violation(Invariant.CONSISTENT_READS, f"{newest[lane]} came before {number}")
                newest[lane] = number


def _some(numbers: list[int]) -> str:
    return f"{len(numbers)} records ({', '.join(map(str, numbers[:5]))}, …)"
