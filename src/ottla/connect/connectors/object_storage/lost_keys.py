"""Detects a key that an archive of values alone would lose."""

from collections.abc import Iterator
from typing import Any, Final

from ottla.connect import ConnectError, SinkRecord
from ottla.connect.values.plain_form import plain_value

_LOST: Final = (
    "The key at offset {offset} of {topic}-{partition} is not in its value, so the archive would lose it. "
    "Set store.kafka.keys to true, or to false if you don't need the keys."
)


def check_key_in_value(record: SinkRecord) -> None:
    """Raise ConnectError unless a record's value repeats every part of its key.

    The error isn't a DataError, because a tolerant sink would then skip the whole topic.
    """
    key, value = record.key, record.value
    if key is None or (type(key) is str and type(value) is dict and key in value.values()):
        return

    missing = set(_texts(plain_value(record.key_schema, key)))
    if isinstance(value, str | bytes):  # an unparsed message, such as HL7
        message = _text(value)
        missing = {text for text in missing if not _has_word(message, text)}
    else:
        for text in _texts(plain_value(record.value_schema, value)):
            missing.discard(text)
            if not missing:
                break

    if missing:
        raise ConnectError(
            _LOST.format(
                offset=record.offset, topic=record.original_topic, partition=record.original_partition
            )
        )


def _texts(value: Any) -> Iterator[str]:
    """Yield the non-empty scalars at any depth as text, because the key `7` may be a number in the value."""
    nested = [value]
    for item in nested:  # the list grows as we iterate
        if isinstance(item, dict):
            nested += item.values()
        elif isinstance(item, list):
            nested += item
        elif item is not None and (text := _text(item)):
            yield text


def _text(scalar: object) -> str:
    return scalar.decode(errors="surrogateescape") if isinstance(scalar, bytes) else str(scalar)


def _has_word(message: str, word: str) -> bool:
    """Return whether a word occurs in a message, other than as a part of a longer one."""
    start = message.find(word)
    while start >= 0:
        end = start + len(word)
        if not (message[start - 1 : start].isalnum() or message[end : end + 1].isalnum()):
            return True
        start = message.find(word, start + 1)
    return False
