"""Writes a source's records to Kafka, in the order in which the source submitted them."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Hashable, Iterable, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial
from inspect import iscoroutine
from typing import Final, NamedTuple, cast

from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.dead_letter import DeadLetter
from ottla.client.core.producer.producer import Failed, Outcome
from ottla.client.dead_letters.requests import Replay
from ottla.client.dead_letters.states import StateRecord
from ottla.client.producer import Producer
from ottla.client.producing.buffer import check_record
from ottla.connect.api.errors import ConnectError, DataError, Retry, TaskStopped, explain
from ottla.connect.api.record_guard import POSITIONS, check_positions
from ottla.connect.api.records import Position, SourceRecord
from ottla.connect.core.source_offsets import SourceOffset
from ottla.connect.core.submitted_records import OnDurable, Submitted, SubmittedRecords
from ottla.connect.tasks.dead_letters import DeadLetters, position_in
from ottla.connect.tasks.failed_records import FailedRecords, location_in_source
from ottla.connect.tasks.pipeline import Encoded, Pipeline, Stage, StageError
from ottla.connect.tasks.source.plain_topics import PlainTopics
from ottla.connect.tasks.source.sender_topics import SenderTopics
from ottla.connect.tasks.steps import PendingOperations
from ottla.connect.tasks.topic_creation import TopicCreation
from ottla.protocol.errors import (
    ApiError,
    ErrorCode,
    InvalidTopic,
    RecordRejected,
    RecordTooLarge,
    UnknownTopicOrPartition,
)
from ottla.protocol.murmur2 import partition_for_key

_INBOX_BYTES_MAX: Final = 1_048_576
_RECORD_BYTES: Final = 2_048
"""The estimated size of a record in the inbox, not counting a string or bytes value."""
_ABANDONED_BYTES_MAX: Final = 16_777_216
_SUBMITTED_MAX: Final = 20_000
"""The maximum number of pending records. The producer's `buffer.memory` limits only their bytes."""
_WATCH_INTERVAL_S: Final = 1.0
_PRODUCER: Final = "ottla.client.Producer"
_RECORD_ERRORS: Final = (RecordTooLarge, RecordRejected, InvalidTopic, UnknownTopicOrPartition, DataError)


class Parts(NamedTuple):
    """The task components that a source's writer depends on."""

    producer: Producer
    pipeline: Pipeline
    steps: PendingOperations
    failed_records: FailedRecords
    dead_letters: DeadLetters
    topics: TopicCreation
    plain_topics: PlainTopics
    halts_at_refusal: bool
    """Whether to stop writing to a partition once a broker rejects a record. The task then fails."""


class Outgoing(Submitted):
    """An in-flight record, which also serves as the record's ticket in the producer's batch."""

    partition: Position | None
    record: SourceRecord | None
    """The source's record. None once it is encoded, or if this entry only advances an offset."""
    encoded: Encoded | None = None
    error: StageError | None = None
    """The reason that the record failed, if `encoded` is a dead letter."""
    is_isolated: bool = False
    """Whether any error is attributed directly to this record.

    If not, the record is first retried in a batch of its own.
    """
    number: int = 0
    """The record's sequence number, in the order that the source submitted it."""
    is_offered: bool = False
    """Whether the record came from `offer`, which returns errors to the source."""
    is_dropped: bool = False
    is_topic_from_sender: bool = False
    source_topic: str = ""
    """The record's topic before any transformations."""
    earlier_attempts: int = 0
    """How many times a replayed record has already failed."""
    is_without_content: bool = False
    """Whether `encoded` is a dead letter that omits its content because the record is too large."""
    is_receipt: bool = False
    """Whether `encoded` is the receipt that marks a dead letter as replayed."""
    original: bytes | None = None
    """The first bytes of the record's `original`, which the next truncated dead letter will try to keep."""


class SourceWriter:
    """Delivers records at least once, using `write`, `confirm` and `watch` as background tasks.

    Records are accepted without waiting, so a cancelled call can't leave a gap. Backpressure is applied
    afterwards, when the caller waits in `wait_for_capacity`.
    """

    def __init__(self, parts: Parts, stored: Iterable[SourceOffset]) -> None:
        self._producer = parts.producer
        self._pipeline = parts.pipeline
        self._steps = parts.steps
        self._parts = parts
        self.progress = parts.steps.progress
        self.submitted = SubmittedRecords(stored)
        self._written: list[tuple[int, Encoded]] | None = None
        """The acknowledged records and their sequence numbers, kept only if they may need to be rewritten."""
        self._has_acknowledgements = asyncio.Event()
        self._has_work = asyncio.Event()
        self._has_progressed = asyncio.Event()
        self._inbox: list[Outgoing] = []
        self._inbox_bytes = self._abandoned_bytes = self._taken_count = 0
        self._sends: dict[asyncio.Future[None], None] = {}
        self._refused: deque[tuple[Outgoing, Exception]] = deque()
        self._known_topics: dict[str, tuple[bytes | None, int]] = {}
        """Each topic's id and partition count."""
        self._sender_topics = SenderTopics(cluster_of(parts.producer), parts.steps)
        self._is_closed = False
        self._awaits_first_record = parts.halts_at_refusal
        """Whether to flush the first record on its own.

        After a restart, a rejected record is the first to be sent. Any records that overtook it would be
        duplicated on every restart.
        """
        self._producer.buffer.deliveries.on_outcome = self._on_outcome

    # --- for the source --------------------------------------------------------------------------

    def accept(self, records: Sequence[SourceRecord], on_durable: OnDurable | None = None) -> None:
        """Queue records for writing. Raises ConnectError."""
        _check_last_offset(records)
        submit = self.submitted.submit
        append = self._inbox.append
        self._has_work.set()

        for record in records:
            if not isinstance(record, SourceRecord):
                raise ConnectError(f"The source passed a {type(record).__name__}, not a SourceRecord.")
            partition = record.source_partition
            offset = record.source_offset
            try:
                if offset is None:
                    outgoing = Outgoing(None, False, on_durable, False, partition, record)
                else:  # copy the offset, because the source may reuse the mapping
                    outgoing = Outgoing({**offset}, True, on_durable, False, partition, record)
                submit(partition, outgoing)
            except (TypeError, ValueError, AttributeError):
                raise ConnectError(POSITIONS) from None
            append(outgoing)

    async def enqueue(self, record: SourceRecord, on_durable: OnDurable | None) -> None:
        self._check_not_overrun()
        self.accept((record,), on_durable)
        await self._make_room(_size(record))

    async def send(self, record: SourceRecord, *, is_offered: bool) -> bool:
        """Wait until the record is durable or dropped, and return whether it was written."""
        self._check_not_overrun()
        durable: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.accept((record,), partial(_complete, durable))
        outgoing = self._inbox[-1]
        outgoing.is_offered = is_offered

        self._sends[durable] = None
        try:
            await self._wait_or_abandon(durable, _size(record))
        finally:
            del self._sends[durable]

        if is_offered and outgoing.error is not None:
            raise DataError(f"The record failed in {outgoing.error}") from outgoing.error.cause
        return not outgoing.is_dropped

    async def advance(self, partition: Position, offset: Position | None) -> None:
        self._check_not_overrun()
        check_positions(partition, offset)
        outgoing = Outgoing(None if offset is None else {**offset}, True, None, False, partition, None)
        self.submitted.submit(partition, outgoing)
        self._inbox.append(outgoing)
        self._has_work.set()
        await self._make_room(_RECORD_BYTES)

    async def wait_for_capacity(self) -> None:
        """Wait until the writer has picked up the accepted records and has room for more."""
        while self._inbox or self.submitted.count >= _SUBMITTED_MAX:
            await self._until_progress()

    @property
    def is_in_block(self) -> bool:
        """Whether the source is inside a `transaction()` block.

        Records sent inside the block only become durable after it ends.
        """
        return False

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[None]:
        yield

    async def _make_room(self, size: int) -> None:
        self._inbox_bytes += size
        if self._inbox_bytes >= _INBOX_BYTES_MAX or self.submitted.count >= _SUBMITTED_MAX:
            await self._wait_or_abandon(self.wait_for_capacity(), size)

    async def _wait_or_abandon(self, waiting: Awaitable[None], size: int) -> None:
        try:
            await waiting
        except asyncio.CancelledError:
            self._abandoned_bytes += size
            raise

    def _check_not_overrun(self) -> None:
        """Raise Retry if cancelled calls have left too many records queued.

        Cancelled calls bypass backpressure.
        """
        if self._abandoned_bytes >= _ABANDONED_BYTES_MAX:
            raise Retry("The buffer is full, because Kafka has not acknowledged earlier records.")

    # --- for the runner --------------------------------------------------------------------------

    def take_offsets(self) -> dict[Hashable, SourceOffset]:
        """Return the offsets that are now safe to store. Raises ConnectError."""
        offsets = self.submitted.take_offsets()
        for offset in offsets.values():
            check_positions(*offset)
        return offsets

    async def replay(self, replays: Sequence[Replay]) -> None:
        """Rewrite dead-lettered records, followed by their receipts. Source offsets are unaffected."""
        await self._accept_own([self._replayed(replay.letter) for replay in replays]).wait()
        await self._accept_own([self._receipt(replay.receipt) for replay in replays]).wait()

    def _replayed(self, letter: DeadLetter) -> Outgoing:
        restored = self._parts.dead_letters.restore(letter)
        return Outgoing(
            offset=position_in(letter, "source.offset"),
            has_offset=False,
            on_durable=None,
            is_acknowledged=False,
            partition=position_in(letter, "source.partition"),
            record=restored if isinstance(restored, SourceRecord) else None,
            encoded=None if isinstance(restored, SourceRecord) else restored,
            is_topic_from_sender=True,  # a missing or forbidden topic must not fail the task
            earlier_attempts=letter.attempts or 1,
        )

    def _receipt(self, receipt: StateRecord) -> Outgoing:
        encoded = receipt.topic, receipt.key, receipt.value, (), 0, None
        return Outgoing(None, False, None, False, None, None, encoded=encoded, is_receipt=True)

    def _accept_own(self, batch: list[Outgoing]) -> asyncio.Event:
        """Queue records that didn't come from the source.

        Returns an event that is set once the records are durable.
        """
        durable = asyncio.Event()
        batch[-1].on_durable = durable.set
        for outgoing in batch:
            self.submitted.submit(None, outgoing)
        self._inbox += batch
        self._has_work.set()
        return durable

    async def finish(self) -> None:
        """Wait until all accepted records are durable."""
        while self.submitted.count:
            await self._until_progress()

    async def salvage(self) -> None:
        """After `write` has failed, wait for the records that were sent before the failure."""
        await self._producer.flush()
        self._advance()

    def close(self) -> None:
        """Make all waiting calls raise TaskStopped."""
        self._is_closed = True
        for durable in self._sends:
            if not durable.done():
                durable.set_exception(TaskStopped())
        self._has_progressed.set()

    async def write(self) -> None:
        """Convert and write the accepted records, until cancelled."""
        while True:
            await self._has_work.wait()
            self._has_work.clear()
            await self._write_inbox()

    async def confirm(self) -> None:
        """Advance the offsets when Kafka acknowledges records, until cancelled."""
        while True:
            if self.submitted.count:
                with self._steps.step("Kafka's acknowledgement of records"):
                    await self._has_acknowledgements.wait()
            await self._has_acknowledgements.wait()
            self._has_acknowledgements.clear()
            self._advance()

    async def watch(self) -> None:
        """Raise ConnectError if a partition is gone, because the producer would wait for it forever."""
        while True:
            await asyncio.sleep(_WATCH_INTERVAL_S)
            self._sender_topics.check_deletions()
            for topic, (known_id, known_count) in list(self._known_topics.items()):
                topic_id, count = self._shape_of(topic)
                if count and topic_id != known_id:
                    await self._parts.plain_topics.on_recreated(topic)
                if count >= known_count:
                    self._known_topics[topic] = topic_id, count
                elif count and topic_id != known_id:
                    raise ConnectError(
                        f"The topic {topic} was recreated with fewer partitions. The next task will "
                        "continue after the last stored offset."
                    )

    def refuse(self, outgoing: Outgoing, error: Exception) -> None:
        """Queue a record that could not be written, so that `write` can handle its error."""
        self._refused.append((outgoing, error))
        self._has_work.set()

    # --- writing ---------------------------------------------------------------------------------

    async def _write_inbox(self) -> None:
        taken = self._inbox
        self._inbox = []
        self._inbox_bytes = 0
        self._has_progressed.set()
        self._has_acknowledgements.set()  # wake `confirm` to report its step and handle dropped records

        encode = self._pipeline.encode
        append = self._producer.buffer.appender.append
        checked_topics = self._pipeline.forms.checked_topics
        first = self._taken_count
        self._taken_count = self._taken_count + len(taken)

        for number, outgoing in enumerate(taken, first):
            record = outgoing.record
            outgoing.record = None
            outgoing.number = number
            if record is not None:
                outgoing.is_topic_from_sender |= record.is_topic_from_sender
                outgoing.original = record.original
                outgoing.source_topic = record.topic

            try:
                outgoing.encoded = encoded = outgoing.encoded if record is None else encode(record)
            except StageError as error:
                assert record is not None, "only a record can fail"
                outgoing.encoded = encoded = await self._recover(outgoing, record, error)
            if encoded is None:
                self._drop(outgoing)
                continue
            if record is not None and record.partition_key is not None and outgoing.error is None:
                outgoing.encoded = encoded = await self._with_partition(outgoing, record.partition_key)

            topic, key, value, headers, partition, timestamp_ms = encoded
            try:
                is_checked = topic in checked_topics  # otherwise, `_append` checks the topic's form
                batch = append(topic, value, key, headers, partition, timestamp_ms) if is_checked else None
            except (TypeError, ValueError):  # `_append` reports the error
                batch = None
            if batch is None:
                await self._append(outgoing)
                await self._handle_refused()
            else:
                batch.tickets.append((batch.count - 1, outgoing))

            if self._awaits_first_record and not outgoing.is_offered:
                self._awaits_first_record = False
                await self._producer.flush()
                await self._handle_refused()
            if outgoing.error is None and not outgoing.is_receipt:
                self.progress.topics.add(topic)
        await self._handle_refused()

    async def _with_partition(self, outgoing: Outgoing, partition_key: bytes) -> Encoded:
        """Return the record with a partition, unless it already has one, or has a key."""
        assert outgoing.encoded is not None, "the record must not have been written yet"
        topic, key, value, headers, partition, timestamp_ms = outgoing.encoded
        if key is None and partition is None:
            if topic not in self._known_topics:
                with suppress(ApiError, DataError):  # `_append` reports the error
                    await self._find(topic, is_from_sender=outgoing.is_topic_from_sender)
            if count := self._known_topics.get(topic, (None, 0))[1]:
                partition = partition_for_key(partition_key, count)
        return topic, key, value, headers, partition, timestamp_ms

    async def _recover(self, outgoing: Outgoing, record: SourceRecord, error: StageError) -> Encoded | None:
        """Retry encoding. Return the record, its dead letter, or None to drop it. Raises ConnectError."""
        location = location_in_source(record.source_partition, record.source_offset)
        try:
            return await self._steps.retry_stage(error, location, partial(self._pipeline.encode, record))
        except StageError as final:
            final.__traceback__ = None  # avoid a reference cycle that keeps the record alive
            outgoing.has_offset &= not outgoing.is_offered
            if outgoing.is_offered and outgoing.original is None and final.is_invalid_record:
                self._return_to_source(outgoing, final)
                return None
            with self._parts.failed_records.table_error_context(record.topic):
                self._parts.failed_records.tolerate(location, final, record)
            final.attempts += outgoing.earlier_attempts
            outgoing.error = final
            outgoing.is_topic_from_sender = False
            return (
                self._parts.dead_letters.for_source_record(record, final)
                if self._parts.dead_letters.topic
                else None
            )

    async def _append(self, outgoing: Outgoing) -> None:
        """Add a record to the producer's buffer, waiting for its topic and for free memory if needed."""
        assert outgoing.encoded is not None, "the record must not have been written yet"
        topic, key, value, headers, partition, timestamp_ms = outgoing.encoded
        try:
            check_record(topic, headers, partition, timestamp_ms)
        except (TypeError, ValueError):
            outgoing.is_isolated = True
            self.refuse(outgoing, DataError("Its topic, partition, timestamp or a header is invalid."))
            return

        try:
            if topic not in self._known_topics:
                await self._find(topic, is_from_sender=outgoing.is_topic_from_sender)
            self._parts.plain_topics.check(topic)
            await self._producer.buffer.wait_and_append(
                topic, value, key, headers, partition, timestamp_ms, outgoing
            )
        except (ApiError, DataError) as error:
            outgoing.is_isolated = True
            self.refuse(outgoing, error)

    async def _find(self, topic: str, *, is_from_sender: bool) -> None:
        await self._parts.topics.ensure_topic(topic, is_from_sender=is_from_sender)
        if is_from_sender:
            await self._sender_topics.wait_for(topic)
        await self._steps.call_kafka(f"the topic {topic}", partial(self._producer.partitions_for, topic))
        await self._parts.plain_topics.prepare(topic)
        self._known_topics[topic] = self._shape_of(topic)

    def _shape_of(self, topic: str) -> tuple[bytes | None, int]:
        view = cluster_of(self._producer).view
        return view.topic_id(topic), len(view.partitions_of(topic))

    async def _handle_refused(self) -> None:
        while self._refused:
            outgoing, error = self._refused.popleft()
            is_forbidden = outgoing.is_topic_from_sender and _is_forbidden_topic(error)
            if not is_forbidden and not isinstance(error, _RECORD_ERRORS):
                location = location_in_source(outgoing.partition, outgoing.offset)
                raise ConnectError(f"{location} was not written to Kafka: {explain(error)}") from error

            # RecordTooLarge is always about a single record, because the producer splits oversized batches.
            if is_forbidden or outgoing.is_isolated or isinstance(error, RecordTooLarge):
                await self._replace(outgoing, error)
            else:  # one bad record fails its whole batch, so retry this one alone
                await self._producer.flush()
                outgoing.is_isolated = True
                await self._append(outgoing)
                await self._producer.flush()

    async def _replace(self, outgoing: Outgoing, cause: Exception) -> None:
        """Replace a rejected record with its dead letter, or drop it. Raises ConnectError."""
        assert outgoing.encoded is not None, "the record must not have been written yet"
        outgoing.has_offset &= not outgoing.is_offered
        if outgoing.is_offered and outgoing.original is None:
            self._return_to_source(outgoing, StageError(Stage.KAFKA_PRODUCE, _PRODUCER, cause))
            return

        dead_letters = self._parts.dead_letters
        location = location_in_source(outgoing.partition, outgoing.offset)
        if outgoing.error is None:
            outgoing.error = error = StageError(Stage.KAFKA_PRODUCE, _PRODUCER, cause)
            error.attempts += outgoing.earlier_attempts
            with self._parts.failed_records.table_error_context(outgoing.source_topic, outgoing.encoded[0]):
                self._parts.failed_records.tolerate(location, error)
            letter = dead_letters.for_rejected_record(
                outgoing.encoded, outgoing.partition, outgoing.offset, error
            )
        else:
            start = outgoing.original
            letter = dead_letters.for_oversized_record(
                outgoing.partition, outgoing.offset, outgoing.error, start
            )
            if outgoing.is_without_content or not isinstance(cause, RecordTooLarge):
                message = f"{location} is invalid, and {dead_letters.topic} rejected its dead letter"
                raise ConnectError(f"{message}: {explain(cause)}") from cause
            if start:  # the topic's size limit is unknown, so truncate further and retry
                outgoing.original = start[: len(start) * 7 // 8]
            else:
                outgoing.is_without_content = True
                self._steps.report_nonfatal_error(
                    f"{location} is too large for {dead_letters.topic}. Its dead letter omits the content."
                )

        if dead_letters.topic:
            outgoing.encoded = letter
            outgoing.is_isolated = False
            outgoing.is_topic_from_sender = False
            await self._append(outgoing)
        else:
            self._drop(outgoing)

    def _return_to_source(self, outgoing: Outgoing, error: StageError) -> None:
        outgoing.error = error
        self._drop(outgoing)
        self.progress.failed_records += 1
        self.progress.last_error = f"A sender's record was rejected. It failed in {error}"

    # --- acknowledging ---------------------------------------------------------------------------

    def _on_outcome(self, outcome: Outcome) -> None:
        """Acknowledge or fail every record in a batch that the producer has completed."""
        tickets = cast("list[tuple[int, Outgoing]]", outcome.batch.tickets)
        if isinstance(outcome, Failed):
            self._on_failure(outcome, [outgoing for _, outgoing in tickets])
            return

        if self._written is not None:
            self._written += [
                (outgoing.number, outgoing.encoded) for _, outgoing in tickets if outgoing.encoded
            ]

        count = 0
        for _, outgoing in tickets:
            outgoing.is_acknowledged = True
            outgoing.encoded = None
            if outgoing.error is None and not outgoing.is_receipt:
                count += 1
        self.progress.records += count
        self._has_acknowledgements.set()

    def _on_failure(self, failure: Failed, records: list[Outgoing]) -> None:
        """Fail the records in a batch.

        No later batch has been sent, because each partition has only one batch in flight.
        """
        error = failure.error
        is_final = self._parts.halts_at_refusal and not any(outgoing.is_offered for outgoing in records)
        if is_final:
            self._producer.buffer.halt(failure)
            if isinstance(error, RecordRejected) and len(records) > 1:
                error = ApiError(error.code, f"This record or a later one in its batch was rejected: {error}")

        for outgoing in records:
            outgoing.is_isolated |= is_final
            self.refuse(outgoing, error)

    def _drop(self, outgoing: Outgoing) -> None:
        """Complete a record without writing it."""
        outgoing.is_dropped = True
        outgoing.has_offset &= not outgoing.is_offered
        outgoing.is_acknowledged = True
        outgoing.encoded = None
        self._has_acknowledgements.set()

    def _advance(self) -> None:
        self._has_progressed.set()
        callbacks = self.submitted.advance()
        if not self._inbox and self.submitted.count < _SUBMITTED_MAX:
            self._abandoned_bytes = 0
        self._on_acknowledged(callbacks)

    def _on_acknowledged(self, callbacks: list[OnDurable]) -> None:
        notify_durable(callbacks)

    async def _until_progress(self) -> None:
        if self._is_closed:
            raise TaskStopped
        self._has_progressed.clear()
        await self._has_progressed.wait()


def _check_last_offset(records: Sequence[SourceRecord]) -> None:
    """Validate the last offset before writing.

    If an invalid offset were only detected after its records were written, every restart would write them
    again. Only the last offset is checked, because checking all of them would be slow.
    """
    for record in reversed(records):
        if isinstance(record, SourceRecord) and record.source_offset is not None:
            check_positions(record.source_partition, record.source_offset)
            return


def _is_forbidden_topic(error: Exception) -> bool:
    return isinstance(error, ApiError) and error.code == ErrorCode.TOPIC_AUTHORIZATION_FAILED


def _size(record: SourceRecord) -> int:
    return _RECORD_BYTES + (len(record.value) if isinstance(record.value, str | bytes) else 0)


def _complete(durable: "asyncio.Future[None]") -> None:
    if not durable.done():
        durable.set_result(None)


def notify_durable(callbacks: list[OnDurable]) -> None:
    """Notify the source that its records are durable. Raises ConnectError."""
    for callback in callbacks:
        try:
            result = callback()
        except BaseException as error:
            raise ConnectError(f"The source's on_durable failed: {explain(error)}") from error
        if iscoroutine(result):
            result.close()
            raise ConnectError("on_durable must be a plain function. In a coroutine, use `await task.send`.")
