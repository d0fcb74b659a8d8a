"""A share consumer's session with one node: fetched partitions and acknowledgements (KIP-932)."""

from bisect import bisect_right
from collections.abc import Callable, Iterable, Mapping, Sequence
from enum import IntEnum
from itertools import chain, groupby

from ottla.client.core.consumer.decoding import decoded
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.consumer.share_settings import ShareConsumerSettings
from ottla.protocol.ids import TopicIdPartition, TopicPartition
from ottla.protocol.records.batch import batches, validate
from ottla.protocol.records.invalid_record import CorruptBatch, InvalidRecord, UnsupportedCompression
from ottla.protocol.records.records import record_bytes
from ottla.protocol.wire.messages import share_acknowledge_request, share_fetch_request
from ottla.protocol.wire.messages.share_acknowledge_request import AcknowledgeTopic, ShareAcknowledgeRequest
from ottla.protocol.wire.messages.share_fetch_request import FetchTopic, ForgottenTopic, ShareFetchRequest
from ottla.protocol.wire.messages.share_fetch_response import AcquiredRecords, PartitionData

_OPEN = 0
_CLOSE = -1
"""Session epochs of the first and the last request."""
_EPOCH_MAX = 2**31 - 1
_ACQUIRE_MODES = {"batch_optimized": 0, "record_limit": 1}


class Acknowledgement(IntEnum):
    """What happens to a record after it is delivered.

    Java: `AcknowledgeType`.

    Example:
        ```python
        consumer.acknowledge(record, Acknowledgement.RELEASE)
        ```
    """

    GAP = 0  # Internal, so it has no docstring: the client sends it for offsets that hold no record.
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
    """The partitions that the node knows from earlier requests, and unsent acknowledgements."""

    def __init__(self, settings: ShareConsumerSettings, member_id: str, warn: Callable[[str], None]) -> None:
        """`warn` is called with a message for each corrupt batch."""
        self._settings = settings
        self._member_id = member_id
        self._warn = warn
        self._epoch = _OPEN
        self._partitions: set[TopicIdPartition] = set()
        self._acknowledgements: dict[TopicIdPartition, dict[int, Acknowledgement]] = {}
        self._gaps: dict[TopicIdPartition, list[range]] = {}
        """Unsent acknowledgements of offsets without a record. A range can have billions of offsets."""
        self._sent: Acknowledgements = {}

    @property
    def has_acknowledgements(self) -> bool:
        """Whether there are unsent acknowledgements."""
        return bool(self._acknowledgements or self._gaps)

    @property
    def has_renewals(self) -> bool:
        """Whether an unsent acknowledgement is a lock renewal.

        A request that also fetches records can't carry a renewal.
        """
        return _renews(self._acknowledgements)

    def will_finish(self, partition: TopicIdPartition, offset: int) -> bool:
        """Return whether an unsent acknowledgement ends the delivery of this record."""
        return self._acknowledgements.get(partition, {}).get(offset) not in (None, Acknowledgement.RENEW)

    def acknowledge(self, partition: TopicIdPartition, offset: int, kind: Acknowledgement) -> None:
        """Add an acknowledgement to the next request."""
        self._acknowledgements.setdefault(partition, {})[offset] = kind

    def fetch(self, wanted: set[TopicIdPartition]) -> ShareFetchRequest:
        """Return a request for records of exactly these partitions."""
        settings = self._settings
        given = self._take_acknowledgements() if self._epoch != _OPEN else {}
        new = wanted - self._partitions
        gone = self._partitions - wanted
        self._partitions = set(wanted)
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
                                for first, last, kind in given.get(partition, [])
                            ],
                        )
                        for partition in partitions
                    ],
                )
                for topic_id, partitions in _by_topic(new | given.keys())
            ],
            forgotten_topics_data=[
                ForgottenTopic(
                    topic_id=topic_id, partitions=[partition.partition for partition in partitions]
                )
                for topic_id, partitions in _by_topic(gone)
            ],
        )

    def acknowledge_request(self, *, close: bool = False) -> ShareAcknowledgeRequest | None:
        """Return a ShareAcknowledge request with all unsent acknowledgements.

        Returns None if no session is open. The acknowledgements then count as failed, because a broker
        accepts them only within a session.
        """
        given = self._take_acknowledgements()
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
                                for first, last, kind in given[partition]
                            ],
                        )
                        for partition in partitions
                    ],
                )
                for topic_id, partitions in _by_topic(given)
            ],
        )

    def succeeded(self) -> None:
        """Called after each response without an error."""
        self._epoch = 1 if self._epoch == _EPOCH_MAX else self._epoch + 1

    def reset(self) -> None:
        """Open a new session with the next request, because the node may have forgotten this one."""
        self._epoch = _OPEN
        self._partitions.clear()

    def acquired(
        self, partition: TopicPartition, id_: TopicIdPartition, data: PartitionData
    ) -> list[RawRecord]:
        """Return the records that this consumer may process. Acknowledges offsets without a record.

        Damaged batches are neither returned nor acknowledged. So the broker delivers them again after their
        locks expire. By then, the partition may have a new leader with an intact copy.
        """
        spans = sorted(data.acquired_records, key=_first_offset)
        found = []
        taken: list[range] = []
        for at, header in batches(data.records):
            if header.is_control:
                continue
            try:
                validate(data.records, at, header)
                records = [*chain(*decoded(record_bytes(data.records, at, header), header, partition))]
            except (CorruptBatch, InvalidRecord, UnsupportedCompression) as damage:
                self._warn(f"{partition} has a damaged batch at offset {header.base_offset}: {damage}")
                taken.append(range(header.base_offset, header.last_offset + 1))
                continue
            for record in records:
                position = bisect_right(spans, record.offset, key=_first_offset) - 1
                if position >= 0 and record.offset <= spans[position].last_offset:
                    count = spans[position].delivery_count
                    found.append(record._replace(delivery_count=count, attempt=count))
                    taken.append(range(record.offset, record.offset + 1))
        if gaps := _without([range(span.first_offset, span.last_offset + 1) for span in spans], taken):
            self._gaps[id_] = gaps
        return found

    def take_sent(self) -> Acknowledgements:
        """Return the acknowledgements of the last request, after its response or failure."""
        sent = self._sent
        self._sent = {}
        return sent

    def _take_acknowledgements(self) -> dict[TopicIdPartition, list[tuple[int, int, int]]]:
        """Return the unsent acknowledgements of each partition in order: first offset, last offset, kind."""
        given = {partition: _ranges(kinds) for partition, kinds in self._acknowledgements.items()}
        for partition, gaps in self._gaps.items():
            ranges = given.get(partition, [])
            # The application may acknowledge an earlier delivery of a record that compaction has removed.
            left = _without(gaps, [range(first, last + 1) for first, last, _ in ranges])
            given[partition] = sorted(
                [*ranges, *((gap.start, gap.stop - 1, Acknowledgement.GAP) for gap in left)]
            )
        self._sent = self._acknowledgements
        self._acknowledgements = {}
        self._gaps = {}
        return given


def _first_offset(span: AcquiredRecords) -> int:
    return span.first_offset


def _without(ranges: Sequence[range], removed: Sequence[range]) -> list[range]:
    """Return the parts of `ranges` that are not in `removed`. Both are in the order of offsets."""
    left = []
    at = 0
    for offsets in ranges:
        start = offsets.start
        while at < len(removed) and removed[at].start < offsets.stop:
            left.append(range(start, removed[at].start))
            start = max(start, removed[at].stop)
            if start > offsets.stop:
                break  # it also covers a part of the next range
            at += 1
        left.append(range(start, offsets.stop))
    return [offsets for offsets in left if offsets]


def _by_topic(partitions: Iterable[TopicIdPartition]) -> list[tuple[bytes, list[TopicIdPartition]]]:
    return [
        (id_, list(group)) for id_, group in groupby(sorted(partitions), lambda partition: partition.topic_id)
    ]


def _ranges(kinds: Mapping[int, Acknowledgement]) -> list[tuple[int, int, int]]:
    """Combine consecutive offsets of the same kind: first offset, last offset, kind."""
    found: list[tuple[int, int, int]] = []
    for offset, kind in sorted(kinds.items()):
        if found and found[-1][1:] == (offset - 1, kind):
            found[-1] = (found[-1][0], offset, kind)
        else:
            found.append((offset, offset, kind))
    return found


def _renews(given: Acknowledgements) -> bool:
    return any(Acknowledgement.RENEW in kinds.values() for kinds in given.values())
