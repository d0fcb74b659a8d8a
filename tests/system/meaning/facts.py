"""What was sent, and whether a reader that knows no schema has received the same.

These rules use none of Connect's own code. A number of days is not a date, and Base64 is not a decimal.
"""

import json
from base64 import b64encode
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from uuid import UUID

import msgspec

from ottla.schemas.hl7.json_form import from_json, to_json
from ottla.schemas.hl7.message import Message

PATIENT = "007"
STAY = {
    "patient": PATIENT,
    "bed": 7,
    "weight": Decimal("61.50"),
    "dose": Decimal("6.150"),
    "balance": Decimal("12345678901234567.89"),
    "born": date(1980, 5, 17),
    "due": time(8, 30),
    "seen": datetime.fromisoformat("2026-07-11T21:30:15.123"),
    "admitted": datetime(2026, 7, 11, 19, 30, 15, tzinfo=UTC),
    "fever": 38.25,
    "urgent": True,
    "scan": b"\x00\xd7m\xf8",
    "ward": None,
}
"""A row with every kind of value. The weight and the dose have the same unscaled bytes."""


@dataclass(frozen=True)
class Payload:
    """Bytes that must arrive as they were, or as the same text."""

    data: bytes


@dataclass(frozen=True)
class Hl7:
    """A message, in its JSON form or as text."""

    text: str


@dataclass(frozen=True)
class AsText:
    """A value that was turned into text on purpose."""

    value: object


@dataclass(frozen=True)
class Facts:
    """What a record must say. A dict lists only the fields that matter."""

    key: object
    value: object
    written_ms: range | None = None
    """The record's possible timestamps, if it doesn't get the time of writing."""
    headers: dict = field(default_factory=dict)


def differences(expected, arrived, path="it"):
    """Yield a sentence for each part of `expected` that has changed its meaning."""
    if isinstance(expected, dict) and isinstance(arrived, dict):
        for name, item in expected.items():
            yield from differences(item, arrived.get(name), f"{path}.{name}")
    elif isinstance(expected, list) and isinstance(arrived, list) and len(expected) == len(arrived):
        for index, item in enumerate(expected):
            yield from differences(item, arrived[index], f"{path}[{index}]")
    elif not _is_same(expected, arrived):
        yield f"{path} was {expected!r:.80}, and arrived as {arrived!r:.80}"


def as_text(expected):
    """Return the expectation for a reader or a transformation that turns every value into text."""
    if isinstance(expected, dict):
        return {name: as_text(item) for name, item in expected.items()}
    return expected if expected is None or isinstance(expected, AsText | Payload | Hl7) else AsText(expected)


def is_anywhere_in(key, value):
    """Return whether each part of a key is among a value's fields, at any depth."""
    if isinstance(key, dict):
        return all(is_anywhere_in(item, value) for item in key.values())
    if isinstance(value, Hl7):
        return is_anywhere_in(key, to_json(Message.from_text(value.text)))
    if isinstance(value, dict | list):
        return any(
            is_anywhere_in(key, item) for item in (value.values() if isinstance(value, dict) else value)
        )
    return key == value or _is_same(key, value) or _is_same(as_text(key), str(value))


def _is_same(expected, arrived):
    with suppress(ValueError, TypeError, ArithmeticError, KeyError, msgspec.DecodeError):
        return _compare(expected, arrived)
    return False


def _compare(expected, arrived):
    match expected:
        case AsText(bool() | int() | float() as value):
            return isinstance(arrived, str) and _compare(value, json.loads(arrived))
        case AsText(value):
            return isinstance(arrived, str) and _compare(value, arrived)
        case Payload(data):
            return data == (arrived.encode() if isinstance(arrived, str) else arrived)
        case Hl7(text):
            return text == (arrived if isinstance(arrived, str) else from_json(arrived).to_text())
        case bytes():
            return arrived in (expected, b64encode(expected), b64encode(expected).decode())
        case Decimal():
            return not isinstance(arrived, bool) and Decimal(str(arrived)) == expected
        case int() | float() if not isinstance(expected, bool):
            return type(arrived) in (int, float, Decimal) and float(arrived) == expected
        case date() | time() | timedelta() | UUID():
            # Python never finds a time with a zone equal to one without.
            value = msgspec.convert(arrived, type(expected)) if isinstance(arrived, str) else arrived
            return type(value) is type(expected) and value == expected
    return type(arrived) is type(expected) and arrived == expected
