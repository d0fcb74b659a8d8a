"""Writes records that can't be processed to a dead-letter topic."""

import logging
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import fields
from typing import Any

from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.dead_letter import CONNECT, LetterId, letter_headers, origin_of
from ottla.client.core.settings import ClientSettings
from ottla.client.dead_letters.creation import create_dead_letter_topic
from ottla.client.dead_letters.states import DeadLetterStatus, State, StateTopic
from ottla.client.producer import Producer
from ottla.client.runtime.error_details import log_failure
from ottla.client.runtime.ports import wall_ms
from ottla.client.serdes.invalid_data import describe_error, format_safe_traceback, raw_error_message
from ottla.protocol.errors import ApiError, KafkaError, RecordRejected, RecordTooLarge
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.records import Header

_PRODUCER_SETTINGS: dict[str, Any] = {"max_request_size": 2**31 - 1, "compression_type": "gzip"}
"""Settings for the dead-letter producer.

The limits are high because a record may have fitted into its original topic only thanks to compression.
"""
_log = logging.getLogger("ottla.client")


class DeadLetters:
    """Writes records that can't be processed to a topic, leaving their key and value unchanged.

    Extra headers record the error and the original topic, partition and offset, under the same names that
    Kafka Connect uses.
    """

    def __init__(self, topic: str, producer: Producer, reader: str | None) -> None:
        """`reader` is the name that replays are addressed to, or None for a consumer without a group."""
        self.reader = reader
        self.topic = topic
        self.producer = producer

    async def send(self, record: RawRecord, error: Exception, attempts: int) -> LetterId:
        """Write a dead letter, omitting the record's content if the topic rejects it.

        Inside a transaction, the rejection is raised instead, because the transaction must be aborted first.
        A record that was read from the dead-letter topic itself isn't copied, since that would create an
        endless loop.
        """
        if record.topic == self.topic:
            log_failure(
                _log, error, "%s stays a dead letter: %s", described(record), format_safe_error(error)
            )
            return LetterId(record.partition, record.offset)

        message = "%s is being sent to topic %s: %s"
        log_failure(_log, error, message, described(record), self.topic, format_error_with_frames(error))
        await create_dead_letter_topic(cluster_of(self.producer), self.topic)
        headers = self._headers(record, record.headers, error, attempts)

        try:
            written = await self.producer.send(self.topic, record.value, key=record.key, headers=headers)
        except ApiError as rejection:
            if self.producer.has_transactions or not is_content_rejection(rejection):
                raise
            return await self.send_without_content(record, error, attempts)
        return LetterId(written.partition, written.offset)

    async def send_without_content(self, record: RawRecord, error: Exception, attempts: int) -> LetterId:
        """Write a dead letter that carries only the error headers.

        Its key identifies the original record by topic, partition and offset.
        """
        _log.warning(
            "%s does not fit in topic %s, so only a reference to it is sent. Check the topic's "
            "max.message.bytes and cleanup.policy, and the producer's max_request_size.",
            described(record),
            self.topic,
        )

        reference = f"{record.topic}-{record.partition}, offset {record.offset}"
        written = await self.producer.send(
            self.topic, None, key=reference, headers=self._headers(record, None, error, attempts)
        )
        return LetterId(written.partition, written.offset)

    async def request_replay(self, letter: LetterId, origin: TopicPartition) -> None:
        """Request a replay of one of this reader's dead letters, as an operator would."""
        assert self.reader is not None, "only a named consumer can receive replays"
        states = StateTopic(cluster_of(self.producer), self.topic)
        await states.read_to_end()
        if not states.exists:
            await states.create()
        await states.record(letter, DeadLetterStatus(State.REQUESTED, self.reader, origin)).send(
            self.producer
        )

    def _headers(
        self, record: RawRecord, record_headers: Sequence[Header] | None, error: Exception, attempts: int
    ) -> list[Header]:
        reason = {
            "exception.class.name": type(error).__name__,
            "exception.message": raw_error_message(error),
            "exception.stacktrace": format_safe_traceback(error),
        }
        return letter_headers(
            record_headers,
            CONNECT,
            origin_of(record) | reason,
            reader=self.reader,
            attempts=record.attempt - 1 + attempts,
            now_ms=wall_ms(),
            timestamp_ms=record.timestamp,
        )


@asynccontextmanager
async def open_dead_letters(
    topic: str | None, settings: ClientSettings, reader: str | None
) -> AsyncIterator[DeadLetters | None]:
    """Yield a `DeadLetters` with its own producer, or None if no topic is configured."""
    if topic is None:
        yield None
        return

    shared = {field.name: getattr(settings, field.name) for field in fields(ClientSettings)}
    producer = Producer(**shared | _PRODUCER_SETTINGS)
    await producer.start(wait=False)  # `process` may start during an outage
    async with producer:
        yield DeadLetters(topic, producer, reader)


def is_content_rejection(error: Exception) -> bool:
    """Return whether the producer or broker rejected a record for its size or for a missing key."""
    return isinstance(error, RecordTooLarge | RecordRejected)


def format_safe_error(error: Exception) -> str:
    """Describe a record or handler error for the log, without revealing the record's content."""
    is_ours = isinstance(error, KafkaError)
    return f"{type(error).__name__}: {raw_error_message(error)}" if is_ours else describe_error(error)


def format_error_with_frames(error: Exception) -> str:
    """Like `format_safe_error`, but append the error's stack frames."""
    return f"{format_safe_error(error)}\n{format_safe_traceback(error)}".rstrip()


def described(record: ConsumerRecord[Any, Any]) -> str:
    """Identify a record by topic, partition and offset, for the start of a log message."""
    return f"The record of {record.topic}-{record.partition} at offset {record.offset}"
