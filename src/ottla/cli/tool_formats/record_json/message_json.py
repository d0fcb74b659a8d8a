"""Converts a message to JSON at a given version, like Kafka's generated `JsonConverter` classes."""

import json
from base64 import b64encode
from typing import Any

from ottla.cli.tool_formats.record_json.fields import FIELDS
from ottla.protocol.uuid import format_uuid
from ottla.protocol.wire.message import Message


def message_json(message: Message, version: int) -> dict[str, Any]:
    """Return a message's fields as JSON values, in order.

    Tagged fields are omitted if they have their default value, and UUIDs become strings.
    """
    kind = type(message)
    defaults = kind()
    fields = {}
    for name, attribute, low, high, tagged, is_uuid in FIELDS[f"{_module(kind)}.{kind.__name__}"]:
        if not low <= version <= high:
            continue
        value = getattr(message, attribute)
        if not tagged or value != getattr(defaults, attribute):
            fields[name] = _json(value, version, is_uuid=is_uuid)
    return fields


def format_json(value: Any) -> str:
    """Encode a value as compact JSON, as Kafka's tools do."""
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def _json(value: Any, version: int, *, is_uuid: bool) -> Any:
    if isinstance(value, Message):
        return message_json(value, version)
    if isinstance(value, list):
        return [_json(item, version, is_uuid=is_uuid) for item in value]
    if isinstance(value, bytes | bytearray | memoryview):
        return format_uuid(bytes(value)) if is_uuid else b64encode(value).decode()
    return value


def _module(kind: type[Message]) -> str:
    return kind.__module__.rpartition(".")[2]
