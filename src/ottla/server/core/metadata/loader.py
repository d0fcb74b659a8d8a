"""Replays committed metadata batches to produce images and deltas (`MetadataBatchLoader`)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

from ottla.server.core.metadata.changed_keys import keys_changed_by
from ottla.server.core.metadata.delta import MetadataDelta, between
from ottla.server.core.metadata.image import EMPTY, MetadataImage, Provenance
from ottla.server.core.metadata.replay import apply, apply_all, group_by_topic
from ottla.server.core.metadata.transactions import OpenTransaction, begin, close

if TYPE_CHECKING:
    from collections.abc import Iterable

    from ottla.protocol.wire.message import Message

_Touched = dict[str, set[Any]]


class LoadedMetadata(NamedTuple):
    """The replayed metadata, including any records from a transaction that is still open."""

    image: MetadataImage
    transaction: OpenTransaction[MetadataImage] | None
    """The open transaction, if any, along with the image from before the transaction began."""


class MetadataLoader:
    """Maintains a node's view of the metadata. A transaction's records are published once it ends."""

    __slots__ = ("_published", "_replayed", "_touched", "_transaction")

    def __init__(self, image: MetadataImage = EMPTY) -> None:
        self._published = image
        self._replayed = image
        self._touched: _Touched = {}
        """The keys changed since the last published image, or since the open transaction began."""
        self._transaction: OpenTransaction[tuple[MetadataImage, _Touched]] | None = None

    @property
    def image(self) -> MetadataImage:
        """The last published image."""
        return self._published

    @property
    def loaded(self) -> LoadedMetadata:
        """The metadata that a new active controller starts with."""
        if self._transaction is None:
            return LoadedMetadata(self._replayed, None)
        before, _ = self._transaction.before
        return LoadedMetadata(self._replayed, OpenTransaction(self._transaction.offset, before))

    def load_batch(self, records: Iterable[Message], base_offset: int, epoch: int, timestamp_ms: int) -> None:
        """Replay a committed batch. A ReplayError leaves the loader unusable, so the node must stop."""
        offset = base_offset
        for topic_id, run in group_by_topic(records):
            if topic_id is None:
                for position, record in enumerate(run, offset):
                    self._load(record, Provenance(position - 1, epoch, timestamp_ms))
            else:
                partitions = self._touched.setdefault("partitions", set())
                partitions.update((topic_id, record.partition_id) for record in run)
                self._replayed = apply_all(self._replayed, run)
            offset += len(run)

        last_offset = max(base_offset, offset - 1)
        self._replayed = self._replayed._replace(provenance=Provenance(last_offset, epoch, timestamp_ms))

    def load_snapshot(self, records: Iterable[Message], provenance: Provenance) -> MetadataDelta:
        """Replace the metadata with a snapshot. `provenance` locates the snapshot's last record."""
        self._replayed = apply_all(EMPTY, records)._replace(provenance=provenance)
        delta = between(self._published, self._replayed)

        self._published = self._replayed
        self._touched = {}
        self._transaction = None
        return delta

    def publish(self) -> MetadataDelta | None:
        """Publish the newly committed metadata and return its delta, or None if there is nothing new."""
        image = self._replayed
        touched = self._touched
        if self._transaction is not None:
            image, touched = self._transaction.before

        if image.provenance == self._published.provenance:
            return None

        delta = MetadataDelta(self._published, image, touched)
        self._published = image
        if self._transaction is None:
            self._touched = {}
        return delta

    def _load(self, record: Message, previous: Provenance) -> None:
        match type(record).__name__:
            case "BeginTransactionRecord":
                before = self._replayed
                if previous.offset > before.provenance.offset:
                    before = before._replace(provenance=previous)
                self._transaction = begin(
                    self._transaction, record, previous.offset + 1, (before, self._touched)
                )
                self._touched = {}
            case "EndTransactionRecord":
                _, touched_before = close(self._transaction, record).before
                for subject, keys in touched_before.items():
                    self._touched.setdefault(subject, set()).update(keys)
                self._transaction = None
            case "AbortTransactionRecord":
                self._replayed, self._touched = close(self._transaction, record).before
                self._transaction = None
            case _:
                for subject, key in keys_changed_by(self._replayed, record):
                    self._touched.setdefault(subject, set()).add(key)
                self._replayed = apply(self._replayed, record)
