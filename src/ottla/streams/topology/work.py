"""The kinds of work that a task does. Each piece of work succeeds, is retried or is skipped as a whole."""

from dataclasses import dataclass

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.health import NO_OFFSET
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.records import Header


@dataclass(frozen=True, slots=True)
class TimerCall:
    """A single timer invocation. `step` is the name of the step's store, if it has one.

    Example:
        ```
        is_timer = isinstance(failure.work, TimerCall)
        ```
    """

    step: str
    partition: int


@dataclass(frozen=True, slots=True)
class HeldResult:
    """A result that `emit="close"`, `suppress`, a `ttl` or a join held back and is now releasing.

    `step` is the name of the step's store. To decode a windowed key, use `windowed(key_type, size)`.

    Example:
        ```
        if isinstance(failure.work, HeldResult):
            print(failure.work.step, failure.work.key)
        ```
    """

    step: str
    partition: int
    key: bytes
    value: bytes | None
    headers: tuple[Header, ...]


@dataclass(frozen=True, slots=True)
class CacheFlush:
    """A record cache flush. It is never skipped, because the records that caused it can't be undone."""

    partition: int
    step = "the record cache"


Work = RawRecord | TimerCall | HeldResult | CacheFlush
"""A unit of work. A record is either an ordinary input or, with `is_replay`, one that an operator asked to
replay."""
StepWork = TimerCall | HeldResult | CacheFlush
"""Work that isn't tied to an input record."""

Position = tuple[TopicPartition, int]
"""Where a piece of work is: a record's partition and offset, or a step's name and partition with
`NO_OFFSET`."""
Identity = tuple[Position, bytes | None, bytes | None]
"""A position, plus the key and value that distinguish a step's held-back results from one another."""


def position_of(work: Work) -> Position:
    if isinstance(work, StepWork):
        return TopicPartition(work.step, work.partition), NO_OFFSET
    return TopicPartition(work.topic, work.partition), work.offset


def identity_of(work: Work) -> Identity:
    if isinstance(work, HeldResult):
        return position_of(work), work.key, work.value
    return position_of(work), None, None


def is_replay(work: Work) -> bool:
    return not isinstance(work, StepWork) and work.is_replay


def describe_work(work: Work) -> str:
    """Describe work for an error message, without revealing its contents.

    If the topic requires keys and a dead letter doesn't have one, the text is also used as its key.
    """
    match work:
        case TimerCall():
            return f"a timer of {work.step}, partition {work.partition}"
        case HeldResult() | CacheFlush():
            return f"a held-back result of {work.step}, partition {work.partition}"
    return f"{work.topic}-{work.partition}, offset {work.offset}"


@dataclass(slots=True)
class TaskActivity:
    """What a task is currently doing. Its steps, sinks and queues all share this object."""

    partition: int
    work: Work
    headers: tuple[Header, ...] = ()
    """The headers for the records that are forwarded next."""
