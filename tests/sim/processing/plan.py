"""What a seed mixes into its history: the options of `process`, the handler's errors, and the events."""

from dataclasses import dataclass
from enum import Enum, auto
from random import Random
from typing import Final

INPUT: Final = "input"
OUTPUT: Final = "output"
FAILED: Final = "failed"
GROUP: Final = "ward"
PARTITION_COUNT: Final = 3


class Trouble(Enum):
    """What can go wrong in a handler call."""

    RETRY = auto()
    INVALID_RECORD = auto()
    TIMEOUT = auto()
    FATAL_FAILURE = auto()


class Event(Enum):
    """What can happen to the group while it reads."""

    JOIN = auto()
    LEAVE = auto()
    KILL = auto()
    FREEZE = auto()
    CANCEL = auto()
    PAUSE = auto()
    SEEK = auto()
    OUTAGE = auto()
    SKIP = auto()
    REPLAY = auto()


@dataclass(frozen=True)
class Plan:
    """One mix. All members of the group use the same options."""

    protocol: str
    assignor: str
    """Only the classic protocol uses it."""
    concurrency: int
    batch_size: int | None
    batch_wait_ms: int
    key_count: int
    has_null_keys: bool
    has_dead_letters: bool
    has_listener: bool
    has_eager_tasks: bool
    stores_offsets: bool
    enqueues_results: bool
    commits_in_handler: bool
    durations_s: tuple[float, ...]
    """How long a call may take. Calls of equal length end in the same turn of the event loop."""
    troubles: tuple[Trouble, ...]
    events: tuple[Event, ...]

    @property
    def keeps_partition_order(self) -> bool:
        """Whether calls run one at a time, and only rebalances disturb them."""
        return self.concurrency == 1 and not self.troubles and set(self.events) <= {Event.JOIN, Event.LEAVE}

    @property
    def writes_free_slots_early(self) -> bool:
        """A call whose writes are pending hands its slot to another key one turn sooner than usual.

        That is also a turn before a fatal failure in the same turn is noticed.
        """
        return self.enqueues_results


def plan_of(seed: int) -> Plan:
    """Draw a plan. The protocols alternate, and two seeds in eight have nothing but rebalances."""
    random = Random(seed)
    is_calm = seed % 8 < 2
    has_dead_letters = random.random() < 0.75
    stores_offsets = random.random() < 0.2

    troubles = [trouble for trouble in Trouble if random.random() < 0.6]
    events = [event for event in Event if event not in (Event.JOIN, Event.LEAVE) and random.random() < 0.6]
    if not has_dead_letters:
        troubles = [trouble for trouble in troubles if trouble is not Trouble.INVALID_RECORD]
        events = [event for event in events if event not in (Event.SKIP, Event.REPLAY)]

    return Plan(
        protocol=("classic", "consumer")[seed % 2],
        assignor=random.choice(["range", "cooperative-sticky"]),
        concurrency=1 if is_calm else random.choice([1, 2, 8]),
        batch_size=random.choice([None, None, 3, 20]),
        batch_wait_ms=random.choice([0, 100, 1_000]),
        key_count=random.choice([2, 5, 30]),
        has_null_keys=random.random() < 0.5,
        has_dead_letters=has_dead_letters,
        has_listener=random.random() < 0.5,
        has_eager_tasks=random.random() < 0.3,
        stores_offsets=stores_offsets,
        # A handler that stores its offset can't leave its writes for later.
        enqueues_results=random.random() < 0.3 and not stores_offsets,
        commits_in_handler=random.random() < 0.3,
        durations_s=random.choice([(0, 0, 0.05), (0.1,), (0, 0.01, 0.1, 0.4)]),
        troubles=() if is_calm else tuple(troubles),
        events=(Event.JOIN, Event.LEAVE, *(() if is_calm else events)),
    )
