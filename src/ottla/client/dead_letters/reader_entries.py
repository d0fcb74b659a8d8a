"""The entries of a state topic that concern readers: where they wait, and what operators request of them.

A later entry replaces an earlier entry with the same class and key. No entry has the content of a record.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final, TypeVar

from ottla.client.core.dead_letter import ReplayObstacle
from ottla.client.core.health import WaitingRecord
from ottla.protocol.ids import TopicPartition

REPORT_LIFETIME_MS: Final = 60_000
RESEND_WINDOW: Final = 100
"""A reader gets a record again only when it has finished all records that are this many offsets before it."""


@dataclass(frozen=True, slots=True)
class Registration:
    """Says that a reader takes requests from this state topic. Each process writes it at its start."""

    reader: str
    at_ms: int

    @property
    def key(self) -> str:
        return self.reader


@dataclass(frozen=True, slots=True)
class WaitReport:
    """Says where a reader waits. The reader renews it, so the report of a killed process expires."""

    reader: str
    record: WaitingRecord
    at_ms: int

    @property
    def key(self) -> str:
        return f"{self.record.partition}@{self.record.offset} {self.reader}"

    def has_expired(self, now_ms: int) -> bool:
        """Return whether the report is too old. Impossible times also count, so that they do not last."""
        return abs(now_ms - self.at_ms) > REPORT_LIFETIME_MS or not 0 <= self.record.since_ms <= self.at_ms


@dataclass(frozen=True, slots=True)
class SkipRequest:
    """An operator's request to give up a record. It holds in all processes, also after a restart."""

    reader: str
    partition: TopicPartition
    offset: int
    at_ms: int
    """The time of the report that the operator saw, or else of the request."""
    replays: tuple[str, ...] = ()
    """The ids of the record's open replays. The skip does not apply to a later replay."""

    @property
    def key(self) -> str:
        return f"{self.partition}@{self.offset} {self.reader}"

    @property
    def place(self) -> tuple[str, int, int]:
        return (*self.partition, self.offset)


@dataclass(frozen=True, slots=True)
class Resend:
    """An operator's request to give the offsets from `start` to before `end` to one reader again."""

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
        """The range as people write it: `17`, or `17-20` with both ends included."""
        return str(self.start) if self.end == self.start + 1 else f"{self.start}-{self.end - 1}"


@dataclass(frozen=True, slots=True)
class ResendReceipt:
    """Says that the reader has finished one record of a `Resend`.

    The keys repeat after RESEND_WINDOW offsets, so a range of any size needs few entries. For example, the
    receipt of offset 250 replaces that of 150, and proves that all offsets up to 150 are finished.
    """

    id: str
    offset: int

    @property
    def key(self) -> str:
        return f"{self.id} {self.offset % RESEND_WINDOW}"


@dataclass(frozen=True, slots=True)
class ResendEnd:
    """Closes a `Resend`. It is complete, unless it is cancelled or has an obstacle."""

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
"""The first word of the key in the state topic."""
_Entry = TypeVar("_Entry", bound=Entry)


class ReaderEntries:
    """The current entries of one state topic."""

    def __init__(self) -> None:
        self._by_class: dict[type, dict[str, Any]] = {class_: {} for class_ in KINDS}

    def of(self, class_: type[_Entry]) -> dict[str, _Entry]:
        """Return the entries of one class by key."""
        return self._by_class[class_]

    def open_resends(self, reader: str) -> list[Resend]:
        """Return the unfinished requests to a reader, oldest first."""
        ended = self.of(ResendEnd)
        found = [entry for entry in self.of(Resend).values() if entry.reader == reader]
        return [resend for resend in found if resend.id not in ended]

    def skips(self, reader: str) -> list[SkipRequest]:
        return [request for request in self.of(SkipRequest).values() if request.reader == reader]

    def is_resending(self, id_: str, offset: int) -> bool:
        """Return whether an open `Resend` has this offset, and no receipt for it."""
        resend = self.of(Resend).get(id_)
        if resend is None or id_ in self.of(ResendEnd) or not resend.start <= offset < resend.end:
            return False
        receipt = self.of(ResendReceipt).get(ResendReceipt(id_, offset).key)
        return receipt is None or receipt.offset < offset

    def receipts(self, resend: Resend) -> Iterator[ResendReceipt]:
        """Iterate over the receipts of the latest records of a request."""
        receipts = self.of(ResendReceipt)
        keys = (ResendReceipt(resend.id, offset).key for offset in range(RESEND_WINDOW))
        return (receipts[key] for key in keys if key in receipts)

    def progress(self, resend: Resend) -> tuple[int, set[int]]:
        """Return the offset before which all records are finished, and the later offsets with a receipt."""
        finished = {receipt.offset for receipt in self.receipts(resend)}
        position = max(resend.start, max(finished, default=0) - RESEND_WINDOW + 1)
        while position in finished:
            position += 1
        return position, finished
