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
    """A result that `emit="close"`, `suppress`, a `ttl` or a join has held back, and now releases.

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
    """The record cache forwards its changes. They are never skipped: their records can't be undone."""

    partition: int
    step = "the record cache"


Work = RawRecord | TimerCall | HeldResult | CacheFlush
"""A record is an input, or with `is_replay` one that an operator has requested again."""
StepWork = TimerCall | HeldResult | CacheFlush
"""The work that has no input record."""

Position = tuple[TopicPartition, int]
"""Where work waits: a record's partition and offset, or a step's name and partition with `NO_OFFSET`."""
Identity = tuple[Position, bytes | None, bytes | None]
"""A position, with the key and the value that tell the held-back results of a step apart."""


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
    """Describe work for an error message, without its content."""
    match work:
        case TimerCall():
            return f"a timer of {work.step}, partition {work.partition}"
        case HeldResult() | CacheFlush():
            return f"a held-back result of {work.step}, partition {work.partition}"
    return f"{work.topic}-{work.partition}, offset {work.offset}"


@dataclass(slots=True)
class TaskActivity:
    """What a task is doing now. Its steps, sinks and queues share this object."""

    partition: int
    work: Work
    headers: tuple[Header, ...] = ()
    """The headers of the records that are forwarded next."""
