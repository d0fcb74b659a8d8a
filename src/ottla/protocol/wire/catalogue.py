"""Looks up message classes by API key or record type, importing each class on first use.

An unknown API key or record type raises UnsupportedVersion.
"""

from functools import cache
from importlib import import_module
from typing import TypeVar

from ottla.protocol.wire.entry import CoordinatorRecordEntry
from ottla.protocol.wire.index import (
    BY_KEY,
    CONTROL_RECORDS,
    COORDINATOR_RECORDS,
    METADATA_RECORDS,
    REMOTE_LOG_RECORDS,
)
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import UnsupportedVersion

Row = TypeVar("Row")


@cache
def request_class(key: int) -> type[Message]:
    """Return the request class for an API key."""
    return message_class(_look_up_row(BY_KEY, key, "api key").request)


@cache
def response_class(key: int) -> type[Message]:
    return message_class(_look_up_row(BY_KEY, key, "api key").response)


@cache
def metadata_record_class(type_: int) -> type[Message]:
    record = _look_up_row(METADATA_RECORDS, type_, "metadata record type")
    return message_class((record.module, record.name))


@cache
def remote_log_record_class(type_: int) -> type[Message]:
    record = _look_up_row(REMOTE_LOG_RECORDS, type_, "remote log metadata record type")
    return message_class((record.module, record.name))


@cache
def control_record_class(type_: int) -> type[Message]:
    record = _look_up_row(CONTROL_RECORDS, type_, "control record type")
    return message_class((record.module, record.name))


@cache
def coordinator_key_class(family: str, type_: int) -> type[Message]:
    """Return the key class for a coordinator record. `family` is `group`, `transaction` or `share`."""
    return message_class(_coordinator_record(family, type_).key)


@cache
def coordinator_value_class(family: str, type_: int) -> type[Message]:
    return message_class(_coordinator_record(family, type_).value)


def message_class(place: tuple[str, str]) -> type[Message]:
    """Import and return the class that a (module, name) pair from the index refers to."""
    module, name = place
    class_: type[Message] = getattr(import_module(f"ottla.protocol.wire.messages.{module}"), name)
    assert issubclass(class_, Message), f"{name} is not a message"
    return class_


def _coordinator_record(family: str, type_: int) -> CoordinatorRecordEntry:
    return _look_up_row(COORDINATOR_RECORDS[family], type_, f"{family} coordinator record type")


def _look_up_row(rows: dict[int, Row], number: int, kind: str) -> Row:
    row = rows.get(number)
    if row is None:
        raise UnsupportedVersion(f"Unsupported {kind} {number}")
    return row
