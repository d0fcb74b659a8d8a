"""A share consumer's session with one node, covering its fetches and acknowledgements (KIP-932)."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Mapping, Sequence
from enum import IntEnum
from itertools import groupby
from operator import attrgetter

from ottla.client.core.consumer.damage import DECODING_ERRORS, FOUND_BY_BROKER, damage_error
from ottla.client.core.consumer.fetched import DECODED_BYTES_MAX
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.consumer.share_batch import ShareBatch, without_content
from ottla.client.core.consumer.share_settings import ShareConsumerSettings
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicIdPartition, TopicPartition
from ottla.protocol.records.batch import batches
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.wire.messages import share_acknowledge_request, share_fetch_request
from ottla.protocol.wire.messages.share_acknowledge_request import AcknowledgeTopic, ShareAcknowledgeRequest
from ottla.protocol.wire.messages.share_fetch_request import FetchTopic, ForgottenTopic, ShareFetchRequest
from ottla.protocol.wire.messages.share_fetch_response import AcquiredRecords, PartitionData

_OPEN = 0
_CLOSE = -1
"""The session epochs that open and close a session."""
_EPOCH_MAX = 2**31 - 1
_OFFSET_MAX = 2**63 - 1
_ACQUIRE_MODES = {"batch_optimized": 0, "record_limit": 1}


class Acknowledgement(IntEnum):
    """What happens to a record after it is delivered.

    Java: `AcknowledgeType`.

    Example:
        ```python
        consumer.acknowledge(record, Acknowledgement.RELEASE)
        ```
    """

    GAP = 0  # Undocumented because it is internal: the client sends it for offsets with no record.
    ACCEPT = 1
    """The record was processed."""
    RELEASE = 2
    """Deliver the record again, unless it has reached the delivery limit."""
    REJECT = 3
    """The record can't be processed. Do not deliver it again."""
    RENEW = 4
    """Processing needs more time. Renew the lock, and return the record to this consumer again."""


Acknowledgements = Mapping[TopicIdPartition, Mapping[int, Acknowledgement]]
"""Acknowledgements by partition and offset."""


class ShareSession:
    """Tracks the partitions that the node knows from earlier requests, and any unsent acknowledgements."""

    def __init__(self, settings: ShareConsumerSettings, member_id: str) -> None:
        self._settings = settings
        self._member_id = member_id
        self._epoch = _OPEN
        self._partitions: set[TopicIdPartition] = set()
        self._acknowledgements: dict[TopicIdPartition, dict[int, Acknowledgement]] = {}
        self._gaps: dict[TopicIdPartition, list[range]] = {}
        """Unsent acknowledgements for offsets that hold no record. They are stored as ranges, because there
        can be billions of such offsets."""
        self._sent: Acknowledgements = {}
        self._decoded_bytes = 0
        """The uncompressed size of the batches that the last fetch has returned so far."""
        self._last_offsets: dict[TopicPartition, int] = {}
        """The last offset that this session acquired in each partition."""
        self.damage: dict[TopicPartition, ApiError] = {}
        """The error for each partition's first corrupt batch. The caller removes and raises it."""

    @property
    def has_acknowledgements(self) -> bool:
        """Whether there are unsent acknowledgements."""
        return bool(self._acknowledgements or self._gaps)

    @property
    def has_renewals(self) -> bool:
        """Whether any unsent acknowledgement is a lock renewal.

        A request that also fetches records can't carry a renewal.
        """
        return _renews(self._acknowledgements)

    def will_finish(self, partition: TopicIdPartition, offset: int) -> bool:
        """Return whether an unsent acknowledgement will complete this record's delivery."""
        return self._acknowledgements.get(partition, {}).get(offset) not in (None, Acknowledgement.RENEW)

    def acknowledge(self, partition: TopicIdPartition, offset: int, kind: Acknowledgement) -> None:
        """Add an acknowledgement to the next request."""
        self._acknowledgements.setdefault(partition, {})[offset] = kind

    def fetch(self, wanted: set[TopicIdPartition]) -> ShareFetchRequest:
        """Return a request that fetches records from exactly these partitions."""
        settings = self._settings
        acknowledgements = self._take_acknowledgements() if self._epoch != _OPEN else {}
        added = wanted - self._partitions
        removed = self._partitions - wanted
        self._partitions = set(wanted)
        self._decoded_bytes = 0

        return ShareFetchRequest(
            group_id=self._settings.group_id,
            member_id=self._member_id,
            share_session_epoch=self._epoch,
            max_wait_ms=settings.fetch_max_wait_ms,
            min_bytes=settings.fetch_min_bytes,
            max_bytes=settings.fetch_max_bytes,
            max_records=settings.max_poll_records,
            batch_size=settings.max_poll_records,
            share_acquire_mode=_ACQUIRE_MODES[settings.share_acquire_mode],
            topics=[
                FetchTopic(
                    topic_id=topic_id,
                    partitions=[
                        share_fetch_request.FetchPartition(
                            partition_index=partition.partition,
                            acknowledgement_batches=[
                                share_fetch_request.AcknowledgementBatch(
                                    first_offset=first, last_offset=last, acknowledge_types=[kind]
                                )
                                for first, last, kind in acknowledgements.get(partition, [])
                            ],
                        )
                        for partition in partitions
                    ],
                )
                for topic_id, partitions in _by_topic(added | acknowledgements.keys())
            ],
            forgotten_topics_data=[
                ForgottenTopic(
                    topic_id=topic_id, partitions=[partition.partition for partition in partitions]
                )
                for topic_id, partitions in _by_topic(removed)
            ],
        )

    def acknowledge_request(self, *, close: bool = False) -> ShareAcknowledgeRequest | None:
        """Return a ShareAcknowledge request with all unsent acknowledgements.

        Returns None if no session is open. The acknowledgements then count as failed, because a broker
        accepts them only within a session.
        """
        acknowledgements = self._take_acknowledgements()
        if self._epoch == _OPEN:
            return None

        return ShareAcknowledgeRequest(
            group_id=self._settings.group_id,
            member_id=self._member_id,
            share_session_epoch=_CLOSE if close else self._epoch,
            is_renew_ack=_renews(self._sent),
            topics=[
                AcknowledgeTopic(
                    topic_id=topic_id,
                    partitions=[
                        share_acknowledge_request.AcknowledgePartition(
                            partition_index=partition.partition,
                            acknowledgement_batches=[
                                share_acknowledge_request.AcknowledgementBatch(
                                    first_offset=first, last_offset=last, acknowledge_types=[kind]
                                )
                                for first, last, kind in acknowledgements[partition]
                            ],
                        )
                        for partition in partitions
                    ],
                )
                for topic_id, partitions in _by_topic(acknowledgements)
            ],
        )

    def succeeded(self) -> None:
        """Advance the session epoch after a successful response."""
        self._epoch = 1 if self._epoch == _EPOCH_MAX else self._epoch + 1

    def reset(self) -> None:
        """Open a new session with the next request, because the node may have forgotten this one."""
        self._epoch = _OPEN
        self._partitions.clear()

    def acquired(
        self, partition: TopicPartition, id_: TopicIdPartition, data: PartitionData
    ) -> list[tuple[RawRecord, ShareBatch | None]]:
        """Return the records that this consumer acquired, and acknowledge offsets that hold no record.

        If a record is paired with a batch, its content must be restored from that batch.

        Corrupt batches are neither returned nor acknowledged, so the broker redelivers them once their locks
        expire. By then, the partition may have a new leader with an intact copy. They are listed in `damage`.
        """
        spans = sorted(data.acquired_records, key=attrgetter("first_offset"))
        acquired_records: list[tuple[RawRecord, ShareBatch | None]] = []
        taken: list[range] = []
        next_offset = spans[0].first_offset if spans else 0

        try:
            for at, header in batches(data.records):
                next_offset = header.last_offset + 1
                if header.is_control:
                    continue
                batch = ShareBatch(partition, data.records, at, header)
                try:
                    records, size = batch.decode()
                except DECODING_ERRORS as error:
                    self._note_damage(partition, f"Offset {header.base_offset}", error)
                    taken.append(range(header.base_offset, next_offset))
                    continue

                is_deferred = header.compression and self._decoded_bytes >= DECODED_BYTES_MAX
                self._decoded_bytes += size
                own = _within(spans, records)
                taken += _runs([record.offset for record in own])
                acquired_records += [
                    (without_content(record), batch) if is_deferred else (record, None) for record in own
                ]
        except CorruptBatch as error:  # without an intact header, the later batches can't be found either
            self._note_damage(partition, f"Offset {next_offset}", error)
            taken.append(range(next_offset, _OFFSET_MAX))

        if spans:
            self._last_offsets[partition] = spans[-1].last_offset
        if gaps := _without([range(span.first_offset, span.last_offset + 1) for span in spans], taken):
            self._gaps[id_] = gaps
        return acquired_records

    def note_reported_damage(self, partition: TopicPartition, message: str | None) -> None:
        """Add the broker's CORRUPT_MESSAGE to `damage`. Only the broker knows which offset it was reading."""
        last = self._last_offsets.get(partition)
        place = "At the group's next offset" if last is None else f"After offset {last}"
        self._note_damage(partition, place, CorruptBatch(message or FOUND_BY_BROKER))

    def _note_damage(self, partition: TopicPartition, place: str, cause: Exception) -> None:
        self.damage.setdefault(partition, damage_error(partition, place, cause))

    def pop_sent(self) -> Acknowledgements:
        """Remove and return the last request's acknowledgements, once it has succeeded or failed."""
        sent = self._sent
        self._sent = {}
        return sent

    def _take_acknowledgements(self) -> dict[TopicIdPartition, list[tuple[int, int, int]]]:
        """Take each partition's unsent acknowledgements, as sorted (first, last, kind) ranges."""
        by_partition = {partition: _ranges(kinds) for partition, kinds in self._acknowledgements.items()}
        for partition, gaps in self._gaps.items():
            ranges = by_partition.get(partition, [])
            # The application may acknowledge an earlier delivery of a record that compaction has since
            # removed, so don't report that offset as a gap too.
            remaining = _without(gaps, [range(first, last + 1) for first, last, _ in ranges])
            by_partition[partition] = sorted(
                [*ranges, *((gap.start, gap.stop - 1, Acknowledgement.GAP) for gap in remaining)]
            )

        self._sent = self._acknowledgements
        self._acknowledgements = {}
        self._gaps = {}
        return by_partition


def _within(spans: Sequence[AcquiredRecords], records: Sequence[RawRecord]) -> list[RawRecord]:
    """Return the records that lie within the sorted `spans`, with their delivery counts."""
    if not records:
        return []

    first = bisect_left(spans, records[0].offset, key=attrgetter("last_offset"))
    after = bisect_right(spans, records[-1].offset, key=attrgetter("first_offset"))
    own: list[RawRecord] = []
    for span in spans[first:after]:
        start = bisect_left(records, span.first_offset, key=attrgetter("offset"))
        end = bisect_right(records, span.last_offset, key=attrgetter("offset"))
        # These are `delivery_count`, `attempt` and `is_replay`. `_replace` takes several times as long.
        last_fields = span.delivery_count, span.delivery_count, False
        own += [tuple.__new__(ConsumerRecord, record[:-3] + last_fields) for record in records[start:end]]
    return own


def _runs(offsets: Sequence[int]) -> list[range]:
    """Return ranges that cover exactly these sorted offsets. One is usually enough."""
    if offsets and offsets[-1] - offsets[0] == len(offsets) - 1:
        return [range(offsets[0], offsets[-1] + 1)]
    return [range(offset, offset + 1) for offset in offsets]


def _without(ranges: Sequence[range], removed: Sequence[range]) -> list[range]:
    """Return the parts of `ranges` that aren't in `removed`. Both must be sorted by offset."""
    remaining = []
    index = 0
    for offsets in ranges:
        start = offsets.start
        while index < len(removed) and removed[index].start < offsets.stop:
            remaining.append(range(start, removed[index].start))
            start = max(start, removed[index].stop)
            if start > offsets.stop:
                break  # the removed range extends into the next of `ranges`
            index += 1
        remaining.append(range(start, offsets.stop))
    return [offsets for offsets in remaining if offsets]


def _by_topic(partitions: Iterable[TopicIdPartition]) -> list[tuple[bytes, list[TopicIdPartition]]]:
    return [
        (id_, list(group)) for id_, group in groupby(sorted(partitions), lambda partition: partition.topic_id)
    ]


def _ranges(kinds: Mapping[int, Acknowledgement]) -> list[tuple[int, int, int]]:
    """Merge consecutive offsets of the same kind into (first offset, last offset, kind) ranges."""
    ranges: list[tuple[int, int, int]] = []
    for offset, kind in sorted(kinds.items()):
        if ranges and ranges[-1][1:] == (offset - 1, kind):
            ranges[-1] = (ranges[-1][0], offset, kind)
        else:
            ranges.append((offset, offset, kind))
    return ranges


def _renews(acknowledgements: Acknowledgements) -> bool:
    return any(Acknowledgement.RENEW in kinds.values() for kinds in acknowledgements.values())
