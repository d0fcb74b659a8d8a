"""Adapts a partition of an internal topic to serve as a coordinator's log."""

import logging
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby
from typing import Any, Final, Generic, TypeVar

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import NO_PRODUCER, ProducerIdAndEpoch
from ottla.protocol.records.batch import HEADER_SIZE
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.compression import Codec
from ottla.protocol.records.control import build_end_transaction
from ottla.protocol.records.records import Record as LogRecord
from ottla.protocol.transaction_version import TV_0
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.partition_log import Origin
from ottla.server.core.state_machine.now import Now
from ottla.server.core.state_machine.transaction_marker import TransactionMarker
from ottla.server.runtime.coordinators.coordinator_type import CoordinatorMachine
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.partitions.partition import ALL_IN_SYNC, Partition

Record = TypeVar("Record")
_Encoded = tuple[bytes, bytes | None]
"""A record's encoded key and value."""
_log = logging.getLogger("ottla.coordinators")
_RECORD_OVERHEAD_MAX: Final = 32
"""The maximum size of a record without its key and value. The remaining fields are seven varints."""


class CoordinatorLog(Generic[Record]):
    """Appends the records from one event loop iteration in as few batches as possible."""

    def __init__(
        self,
        machine: CoordinatorMachine[Any, Any, Record],
        partition: Partition,
        compression: int,
        clock: Clock,
        on_partial_append: Callable[[], None],
    ) -> None:
        """Create the log.

        `on_partial_append` is called if an append fails after writing some of its records. It must reload the
        coordinator's state from the log.
        """
        self._machine = machine
        self._partition = partition
        self._clock = clock
        self._codec = Codec(compression)
        self._on_partial_append = on_partial_append

    @property
    def committed_end(self) -> int:
        return self._partition.high_watermark

    def fits(self, records: Sequence[Record]) -> bool:
        size_max = self._partition.log.config.max_message_bytes - HEADER_SIZE - _RECORD_OVERHEAD_MAX
        return not any(self._machine.is_larger(record, size_max) for record in records)

    def append(self, records: Sequence[Record]) -> int:
        if self._partition.leader is None:
            raise ApiError(ErrorCode.NOT_COORDINATOR)

        first = self._partition.log.log_end_offset
        now = self._clock.now()
        try:
            # Encoding can fail, so encode every record before appending any of them.
            for batch, transaction_version in list(self._batches(records, now.wall_ms)):
                self._append(batch, transaction_version, now)
        except ApiError:
            if self._partition.log.log_end_offset > first:
                self._on_partial_append()
            raise
        return self._partition.log.log_end_offset

    def _append(self, batch: bytearray, transaction_version: int, now: Now) -> None:
        try:
            self._partition.append(
                batch, now, Origin.COORDINATOR, ALL_IN_SYNC, transaction_version=transaction_version
            )
        except AppendRefused as refused:
            _log.warning("Could not append to %s: %s", self._partition.topic_partition, refused.message)
            raise ApiError(_to_coordinator_error(refused.error)) from refused
        except OSError as failure:
            _log.exception("Could not append to %s", self._partition.topic_partition)
            raise ApiError(ErrorCode.NOT_COORDINATOR) from failure

    def _batches(self, records: Sequence[Record], wall_ms: int) -> Iterator[tuple[bytearray, int]]:
        """Encode the records as batches. Each marker batch is yielded with its `transaction.version`.

        Records that belong to a producer's transaction never share a batch with other records.
        """
        for producer, producer_records in groupby(records, self._machine.producer_of):
            content: list[_Encoded] = []
            for record in producer_records:
                if isinstance(record, TransactionMarker):
                    yield _marker_batch(record, wall_ms), record.transaction_version
                else:
                    content.append(self._machine.encode(record))
            for batch in _split(content, self._partition.log.config.max_message_bytes):
                yield self._build(batch, producer, wall_ms), TV_0

    def _build(self, content: Sequence[_Encoded], producer: ProducerIdAndEpoch, wall_ms: int) -> bytearray:
        return build_batch(
            [LogRecord(offset, wall_ms, key, value) for offset, (key, value) in enumerate(content)],
            compression=self._codec,
            producer_id=producer.id,
            producer_epoch=producer.epoch,
            base_sequence=0,
            transactional=producer != NO_PRODUCER,
        )


def _marker_batch(marker: TransactionMarker, wall_ms: int) -> bytearray:
    return build_end_transaction(
        marker.is_commit,
        producer_id=marker.producer.id,
        producer_epoch=marker.producer.epoch,
        coordinator_epoch=marker.coordinator_epoch,
        timestamp=wall_ms,
    )


def _split(content: Sequence[_Encoded], size_max: int) -> Iterator[Sequence[_Encoded]]:
    """Divide records into as few batches as their size allows."""
    start = 0
    size = HEADER_SIZE
    for index, (key, value) in enumerate(content):
        record_size = len(key) + len(value or b"") + _RECORD_OVERHEAD_MAX
        if index > start and size + record_size > size_max:
            yield content[start:index]
            start = index
            size = HEADER_SIZE
        size += record_size

    if content:
        yield content[start:]


def _to_coordinator_error(error: ErrorCode) -> ErrorCode:
    """Map an append error to the error that the coordinator's clients see."""
    match error:
        case (
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION | ErrorCode.NOT_ENOUGH_REPLICAS | ErrorCode.REQUEST_TIMED_OUT
        ):
            return ErrorCode.COORDINATOR_NOT_AVAILABLE
        case ErrorCode.NOT_LEADER_OR_FOLLOWER | ErrorCode.KAFKA_STORAGE_ERROR:
            return ErrorCode.NOT_COORDINATOR
        case ErrorCode.MESSAGE_TOO_LARGE | ErrorCode.RECORD_LIST_TOO_LARGE | ErrorCode.INVALID_FETCH_SIZE:
            return ErrorCode.UNKNOWN_SERVER_ERROR
        case _:
            return error
