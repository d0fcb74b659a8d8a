"""State topic entries about readers: where they are blocked, and what operators ask of them.

A later entry replaces an earlier one with the same class and key. Entries never contain a record's content.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final, TypeVar

from ottla.client.core.dead_letter import ReplayObstacle
from ottla.client.core.health import WaitingRecord
from ottla.protocol.ids import TopicPartition

REPORT_LIFETIME_MS: Final = 60_000
RESEND_WINDOW: Final = 100
"""A record is only resent once the reader has finished every record at least this many offsets before it."""


@dataclass(frozen=True, slots=True)
class Registration:
    """Announces that a reader accepts requests from this state topic. Written on process startup."""

    reader: str
    at_ms: int

    @property
    def key(self) -> str:
        return self.reader


@dataclass(frozen=True, slots=True)
class WaitReport:
    """Reports the record that a reader is blocked on.

    The reader keeps renewing the report, so it expires if the process is killed.
    """

    reader: str
    record: WaitingRecord
    at_ms: int

    @property
    def key(self) -> str:
        return f"{self.record.partition}@{self.record.offset} {self.reader}"

    def has_expired(self, now_ms: int) -> bool:
        """Return whether the report is too old.

        A report with impossible times also counts as expired, because those times would keep it alive.
        """
        return abs(now_ms - self.at_ms) > REPORT_LIFETIME_MS or not 0 <= self.record.since_ms <= self.at_ms


@dataclass(frozen=True, slots=True)
class SkipRequest:
    """An operator's request to skip a record. It applies to all processes, and survives restarts."""

    reader: str
    partition: TopicPartition
    offset: int
    at_ms: int
    """The time of the wait report that the operator saw or, if there was none, the time of the request."""
    replays: tuple[str, ...] = ()
    """The ids of the record's open replays. The skip doesn't apply to replays that are requested later."""

    @property
    def key(self) -> str:
        return f"{self.partition}@{self.offset} {self.reader}"

    @property
    def place(self) -> tuple[str, int, int]:
        return (*self.partition, self.offset)


@dataclass(frozen=True, slots=True)
class Resend:
    """An operator's request to redeliver offsets `start` to `end` (exclusive) to one reader."""

    id: str
    reader: str
    partition: TopicPartition
    topic_id: str
    start: int
    end: int
    at_ms: int

    @property
    def key(self) -> str:
        return self.id

    @property
    def offsets(self) -> str:
        """The range formatted for display: `17`, or `17-20` with both ends included."""
        return str(self.start) if self.end == self.start + 1 else f"{self.start}-{self.end - 1}"


@dataclass(frozen=True, slots=True)
class ResendReceipt:
    """Confirms that the reader has finished one of a `Resend`'s records.

    The keys repeat every RESEND_WINDOW offsets, so even a huge range needs only a few entries. For example,
    the receipt for offset 250 replaces the receipt for 150, and proves that all offsets up to 150 are
    finished.
    """

    id: str
    offset: int

    @property
    def key(self) -> str:
        return f"{self.id} {self.offset % RESEND_WINDOW}"


@dataclass(frozen=True, slots=True)
class ResendEnd:
    """Closes a `Resend`, which completed unless it was cancelled or hit an obstacle."""

    id: str
    is_cancelled: bool = False
    obstacle: ReplayObstacle | None = None

    @property
    def key(self) -> str:
        return self.id


Entry = Registration | WaitReport | SkipRequest | Resend | ResendReceipt | ResendEnd
KINDS: Final[dict[type[Entry], str]] = {
    Registration: "reader",
    WaitReport: "wait",
    SkipRequest: "skip",
    Resend: "resend",
    ResendReceipt: "resend-receipt",
    ResendEnd: "resend-end",
}
"""The prefix that identifies each entry class in the state topic's keys."""
_Entry = TypeVar("_Entry", bound=Entry)


class ReaderEntries:
    """The latest reader entries in one state topic."""

    def __init__(self) -> None:
        self._by_class: dict[type, dict[str, Any]] = {class_: {} for class_ in KINDS}

    def of(self, class_: type[_Entry]) -> dict[str, _Entry]:
        """Return the entries of the given class, indexed by key."""
        return self._by_class[class_]

    def open_resends(self, reader: str) -> list[Resend]:
        """Return a reader's unfinished resend requests, oldest first."""
        ended = self.of(ResendEnd)
        resends = [entry for entry in self.of(Resend).values() if entry.reader == reader]
        return [resend for resend in resends if resend.id not in ended]

    def skips(self, reader: str) -> list[SkipRequest]:
        return [request for request in self.of(SkipRequest).values() if request.reader == reader]

    def is_resending(self, id_: str, offset: int) -> bool:
        """Return whether an open `Resend` covers this offset, and is still waiting for its receipt."""
        resend = self.of(Resend).get(id_)
        if resend is None or id_ in self.of(ResendEnd) or not resend.start <= offset < resend.end:
            return False
        receipt = self.of(ResendReceipt).get(ResendReceipt(id_, offset).key)
        return receipt is None or receipt.offset < offset

    def receipts(self, resend: Resend) -> Iterator[ResendReceipt]:
        """Iterate over the receipts for a request's most recently finished records."""
        receipts = self.of(ResendReceipt)
        keys = (ResendReceipt(resend.id, offset).key for offset in range(RESEND_WINDOW))
        return (receipts[key] for key in keys if key in receipts)

    def progress(self, resend: Resend) -> tuple[int, set[int]]:
        """Return the first unfinished offset, and the offsets that currently have a receipt."""
        finished = {receipt.offset for receipt in self.receipts(resend)}
        position = max(resend.start, max(finished, default=0) - RESEND_WINDOW + 1)
        while position in finished:
            position += 1
        return position, finished
