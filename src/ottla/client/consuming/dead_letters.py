"""Keeps records that can't be processed."""

import logging
from typing import Any

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.producer import Producer
from ottla.client.serde import RegistryError

_log = logging.getLogger("ottla.client")


class DeadLetters:
    """Writes records that can't be processed to a topic, with unchanged key and value.

    Additional headers contain the original topic, partition and offset, and the error. They have the names
    that Kafka Connect uses.
    """

    def __init__(self, topic: str, producer: Producer) -> None:
        self._topic, self._producer = topic, producer

    async def send(self, record: RawRecord, error: Exception) -> None:
        """Write a record that has failed with `error`. A RegistryError is raised: the record is valid."""
        if isinstance(error, RegistryError):
            raise error
        _log.warning("%s goes to topic %s: %r", described(record), self._topic, error)
        details = {
            "topic": record.topic,
            "partition": str(record.partition),
            "offset": str(record.offset),
            "exception.class.name": type(error).__name__,
            "exception.message": str(error),
        }
        headers = [(f"__connect.errors.{name}", text.encode()) for name, text in details.items()]
        await self._producer.send(
            self._topic, record.value, key=record.key, headers=[*record.headers, *headers]
        )


def described(record: ConsumerRecord[Any, Any]) -> str:
    """Return the place of a record, as the subject of a log message."""
    return f"The record of {record.topic}-{record.partition} at offset {record.offset}"
