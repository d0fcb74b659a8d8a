"""Reads the dead-letter headers that Spring for Apache Kafka writes (see its `KafkaHeaders`)."""

from collections.abc import Sequence
from typing import Final

from ottla.protocol.records.records import Header

SPRING_PREFIXES: Final = ("kafka_dlt-", "kafka_", "x-")
"""The header prefixes used by `DeadLetterPublishingRecoverer`, `@RetryableTopic` and Spring Cloud Stream."""


def spring_context(headers: Sequence[Header]) -> dict[str, bytes]:
    """Translate Spring's headers to Kafka's names and decimal numbers. Returns {} if there are none.

    Each retry topic may append the headers again, so the result combines the first origin with the last
    error.
    """
    first = dict(reversed(headers))
    last = dict(headers)
    prefix = next((prefix for prefix in SPRING_PREFIXES if f"{prefix}original-topic" in first), None)
    if prefix is None:
        return {}

    context = {
        "topic": first[f"{prefix}original-topic"],
        "partition": _decimal(first.get(f"{prefix}original-partition"), size=4),
        "offset": _decimal(first.get(f"{prefix}original-offset"), size=8),
        "consumer.group": first.get("kafka_dlt-original-consumer-group"),
        "exception": last.get(f"{prefix}exception-cause-fqcn") or last.get(f"{prefix}exception-fqcn"),
        "exception.message": last.get(f"{prefix}exception-message"),
    }
    return {name: value for name, value in context.items() if value is not None}


def _decimal(data: bytes | None, size: int) -> bytes | None:
    """Convert a big-endian integer of `size` bytes to decimal digits, or return None for other sizes."""
    if data is None or len(data) != size:
        return None
    return b"%d" % int.from_bytes(data, signed=True)
