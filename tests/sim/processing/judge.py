"""Checks the promises of `Consumer.process` against what handlers and brokers can see.

A record is settled once a call has handled it and its result is written, or once its dead letter is written.
The judge sees calls as they happen, but reads results and dead letters only at the end. So whenever a record
must be settled, it notes a claim, which it later compares with the broker's append times.
"""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from math import inf
from typing import Final, NamedTuple

from tests.sim.processing.plan import Event, Plan

_TURNS_MIN: Final = 4
_STARTING_TURNS: Final = 2
"""A call whose task has been created needs this many turns to begin. A seek or a pause can't stop it."""


class Promise(Enum):
    """What `process` guarantees."""

    COMMITS = "a commit covers only settled records"
    KEY_ORDER = "each key stays in order"
    NO_OVERLAP = "calls for one key never overlap"
    PARTITION_ORDER = "without concurrency or errors, a partition stays in order"
    TURNS = "other tasks get four turns between two calls"
    FATAL_FAILURE = "no call begins after a fatal failure"
    LIMITS = "calls respect concurrency, batch_size and pauses"
    PROGRESS = "every record is settled in the end"


class Broken(AssertionError):
    """A promise is broken."""

    def __init__(self, promise: Promise, observation: str) -> None:
        super().__init__(f"{promise.value}: {observation}")
        self.promise = promise


class Place(NamedTuple):
    """Where a record is in the input topic."""

    partition: int
    offset: int

    def __repr__(self) -> str:
        return f"{self.partition}@{self.offset}"


@dataclass
class Reading:
    """One member's pass over a partition. Only a new pass may repeat records that have been handled."""

    sought: float = inf
    """The target of the seek that began this pass. The records from there on must be handled again."""
    returned: set[Place] = field(default_factory=set)


@dataclass
class Run:
    """One call of `process`."""

    member: str
    readings: dict[int, Reading] = field(default_factory=lambda: defaultdict(Reading))
    paused: set[int] = field(default_factory=set)
    calls: list["Call"] = field(default_factory=list)
    """The handler calls that are running."""
    just_ended: list["Call"] = field(default_factory=list)
    """The calls that ended fewer than `_TURNS_MIN` turns ago."""
    failed_s: float | None = None
    """When a handler failed fatally."""
    spare_slots: int = 0
    """The slots that were free at that time. Their calls may already have been on their way."""


@dataclass(eq=False)
class Call:
    """One call of the handler."""

    run: Run
    places: Sequence[Place]
    keys: set[Hashable]
    readings: Mapping[int, Reading]
    is_replay: bool

    def __str__(self) -> str:
        return f"{self.run.member}'s {'replay' if self.is_replay else 'call'} for {self.places}"


class _Claim(NamedTuple):
    promise: Promise
    cause: str
    time_s: float
    is_handled: bool


class Judge:
    """Hears of every record, call, seek and commit. `verdict` raises the first broken promise."""

    def __init__(self, plan: Plan, wall_s: Callable[[], float]) -> None:
        self._plan = plan
        self._wall_s = wall_s
        self._keys: dict[Place, Hashable] = {}
        self._by_key: dict[Hashable, list[Place]] = defaultdict(list)
        self.ends = Counter[int]()
        """The end offset of each partition."""
        self.handled: set[Place] = set()
        self._passed_over: set[Place] = set()
        """The records that a seek has jumped over."""
        self._claims: dict[tuple[Place, bool], _Claim] = {}
        """The first claim for each record, both before and after it was handled."""
        self.broken: list[Broken] = []
        self.call_ended = asyncio.Event()

    # --- what happens ------------------------------------------------------------------------------

    def add_record(self, partition: int, key: bytes | None) -> None:
        place = Place(partition, self.ends[partition])
        self.ends[partition] += 1

        if self._plan.stores_offsets:
            self._keys[place] = partition
        elif key is None and self._plan.concurrency > 1:
            self._keys[place] = place
        else:
            self._keys[place] = partition, key
        self._by_key[self._keys[place]].append(place)

    def begin(self, run: Run, places: Sequence[Place], *, is_replay: bool) -> Call:
        """Check a call that is beginning. Pass the result to `end`."""
        readings = {place.partition: run.readings[place.partition] for place in places}
        call = Call(run, places, {self._keys[place] for place in places}, readings, is_replay)

        self._check_limits(call)
        self._check_turns(call)
        self._check_fatal_failure(call)
        if not is_replay:
            self._check_key_order(call)
        if self._plan.keeps_partition_order:
            self._check_partition_order(call)

        run.calls.append(call)
        return call

    def handle(self, call: Call) -> None:
        """Note that a call has done its work."""
        self.handled.update(call.places)

    def succeed(self, call: Call) -> None:
        """Note that a call is returning in time."""
        if not call.is_replay:
            for place in call.places:
                call.readings[place.partition].returned.add(place)

    def fail_fatally(self, run: Run) -> None:
        if run.failed_s is None:
            run.failed_s = self._wall_s()
            run.spare_slots = self._plan.concurrency - len(run.calls)

    def end(self, call: Call, *, was_cancelled: bool) -> None:
        call.run.calls.remove(call)
        self.call_ended.set()
        if not was_cancelled:
            call.run.just_ended.append(call)
            _after_turns(_TURNS_MIN, lambda: call.run.just_ended.remove(call))

    def seek(self, run: Run, target: Place) -> None:
        self._passed_over |= {
            Place(target.partition, offset) for offset in range(target.offset)
        } - self.handled
        reading = Reading(sought=target.offset)
        _after_turns(_STARTING_TURNS, lambda: run.readings.update({target.partition: reading}))

    def pause(self, run: Run, partition: int) -> None:
        _after_turns(_STARTING_TURNS, lambda: run.paused.add(partition))

    def commit(self, member: str, partition: int, offsets: Iterable[int]) -> None:
        """Check a commit that a member is sending. The next owner won't handle `offsets`."""
        for offset in offsets:
            self._claim(Place(partition, offset), Promise.COMMITS, f"{member} committed it")

    # --- checks ------------------------------------------------------------------------------------

    def _check_limits(self, call: Call) -> None:
        if len(call.run.calls) >= self._plan.concurrency:
            self._break(Promise.LIMITS, f"{call} has no free slot")
        if len(call.places) > (self._plan.batch_size or 1):
            self._break(Promise.LIMITS, f"{call} is too large")
        if call.run.paused.intersection(call.readings):
            self._break(Promise.LIMITS, f"{call} began in a paused partition")

        for running in call.run.calls:
            if running.keys & call.keys:
                self._break(Promise.NO_OVERLAP, f"{call} began during {running}")

    def _check_turns(self, call: Call) -> None:
        takes_its_slot = self._plan.concurrency == 1 and not self._plan.writes_free_slots_early
        for ended in call.run.just_ended:
            if takes_its_slot or ended.keys & call.keys:
                self._break(Promise.TURNS, f"{call} began too soon after {ended}")

    def _check_fatal_failure(self, call: Call) -> None:
        run = call.run
        if run.failed_s is not None:
            run.spare_slots -= 1
            took_freed_slot = run.spare_slots < 0 and not self._plan.writes_free_slots_early
            if took_freed_slot or self._wall_s() > run.failed_s:
                self._break(Promise.FATAL_FAILURE, f"{call} began")

    def _check_key_order(self, call: Call) -> None:
        for index, place in enumerate(call.places):
            reading = call.readings[place.partition]
            for other in self._by_key[self._keys[place]]:
                if other >= place:
                    if other in reading.returned or other in call.places[:index]:
                        self._break(Promise.KEY_ORDER, f"{call} has {place} after {other}")
                elif other not in call.places[:index]:
                    is_due_again = other.offset >= reading.sought and other not in reading.returned
                    self._claim(other, Promise.KEY_ORDER, f"{call} began", is_due_again=is_due_again)

    def _check_partition_order(self, call: Call) -> None:
        for index, place in enumerate(call.places):
            previous = Place(place.partition, place.offset - 1)
            if place.offset and previous not in self.handled and previous not in call.places[:index]:
                self._break(Promise.PARTITION_ORDER, f"{call} overtook {previous}")

    def _claim(self, place: Place, promise: Promise, cause: str, *, is_due_again: bool = False) -> None:
        """Note that a record must be settled by now."""
        if is_due_again or place not in self._passed_over:
            is_handled = place in self.handled and not is_due_again
            self._claims.setdefault((place, is_handled), _Claim(promise, cause, self._wall_s(), is_handled))

    def _break(self, promise: Promise, observation: str) -> None:
        self.broken.append(Broken(promise, observation))

    def verdict(self, results_s: Mapping[Place, float], letters_s: Mapping[Place, float]) -> None:
        """Raise Broken, given when each record's first result and first dead letter were appended."""
        if self.broken:
            raise self.broken[0]

        for place in self._keys:
            self._claim(place, Promise.PROGRESS, "the history ended")

        if Event.REPLAY in self._plan.events and (missed := letters_s.keys() - self.handled):
            raise Broken(Promise.PROGRESS, f"the replays of {sorted(missed)} did not reach the handler")

        for (place, _), claim in self._claims.items():
            has_result = not self._plan.enqueues_results or results_s.get(place, inf) <= claim.time_s
            if not ((claim.is_handled and has_result) or letters_s.get(place, inf) <= claim.time_s):
                raise Broken(claim.promise, f"{place} was not settled when {claim.cause}")


def _after_turns(count: int, action: Callable[[], None]) -> None:
    """Call `action` once another task has had `count` turns of the event loop."""
    if count:
        asyncio.get_running_loop().call_soon(_after_turns, count - 1, action)
    else:
        action()
