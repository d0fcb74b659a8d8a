"""Decodes records from the coordinators' topics, with Kafka's error messages (`CoordinatorRecordSerde`)."""

from typing import Any, Final, NamedTuple

from ottla.cli.tool_formats.record_json.message_json import message_json
from ottla.protocol.wire.catalogue import coordinator_key_class
from ottla.protocol.wire.coordinator_records import decode_coordinator_key, decode_coordinator_value
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.transaction_log_value import TransactionLogValue
from ottla.protocol.wire.primitives import ProtocolError, UnsupportedVersion

_TRANSACTION_STATES: Final = (
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "Dead",
    "PrepareEpochFence",
)


class UnknownType(Exception):
    """Raised for a record of an unknown type, which the tools skip."""

    def __init__(self, type_: int) -> None:
        super().__init__(type_)
        self.type = type_


class Unreadable(Exception):
    """Raised for a record that can't be decoded."""


class CoordinatorRecord(NamedTuple):
    """A decoded coordinator record. `value` is None for a tombstone."""

    key: Message
    value: Message | None
    version: int


def read_record(family: str, key: bytes, value: bytes | None) -> CoordinatorRecord:
    """Decode a record written by the `group`, `transaction` or `share` coordinator.

    Raises:
        UnknownType: If the key's record type isn't known.
        Unreadable: If the key or the value can't be decoded.
    """
    type_ = _leading_number(key, "key")
    try:
        coordinator_key_class(family, type_)
    except UnsupportedVersion:
        raise UnknownType(type_) from None

    try:
        decoded = decode_coordinator_key(family, key)
    except ProtocolError as error:
        raise Unreadable(_could_not_read(type_, "key", error)) from None
    if value is None:
        return CoordinatorRecord(decoded, None, -1)

    version = _leading_number(value, "value")
    try:
        message, _ = decode_coordinator_value(family, type_, value)
    except UnsupportedVersion:
        raise Unreadable(f"Found an unknown record version {version} for {type_} type") from None
    except ProtocolError as error:
        raise Unreadable(_could_not_read(version, "value", error)) from None
    return CoordinatorRecord(decoded, message, version)


def value_json(value: Message, version: int) -> dict[str, Any]:
    """Convert a value's fields to JSON, showing a transaction's status by name."""
    shown = message_json(value, version)
    if isinstance(value, TransactionLogValue):
        status = value.transaction_status
        is_known = 0 <= status < len(_TRANSACTION_STATES)
        shown["transactionStatus"] = _TRANSACTION_STATES[status] if is_known else str(status)
    return shown


def _leading_number(data: bytes, name: str) -> int:
    if len(data) < 2:
        raise Unreadable(f"Could not read version from {name}'s buffer.")
    return int.from_bytes(data[:2], "big", signed=True)


def _could_not_read(version: int, name: str, error: ProtocolError) -> str:
    return f"Could not read record with version {version} from {name}'s buffer due to: {error}."
