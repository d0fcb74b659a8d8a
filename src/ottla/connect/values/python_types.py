"""Converts common Python types to the built-in types that Connect understands."""

from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from enum import Enum
from pathlib import PurePath
from typing import Any
from uuid import UUID

from msgspec import Struct, structs

from ottla.connect.values.invalid_value import InvalidValue, type_name


def as_dict(value: object) -> dict[Any, Any] | None:
    """Return the fields of a mapping, dataclass, named tuple or `msgspec.Struct`, or else None."""
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, Struct):
        return structs.asdict(value)
    if is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in fields(value)}
    if isinstance(value, tuple) and hasattr(value, "_fields"):
        return dict(zip(value._fields, value, strict=True))
    return None


def simplify_value(value: object) -> Any:
    """Convert a value to its closest built-in equivalent. Raises DataError if there isn't one."""
    match value:
        case Enum():
            return value.value
        case str():
            return str.__str__(value)
        case int():
            return int(value)
        case float():
            return float(value)
        case UUID() | PurePath():
            return str(value)
        case bytes() | bytearray() | memoryview():
            return bytes(value)

    if (entries := as_dict(value)) is not None:
        return entries
    if isinstance(value, list | tuple):
        return list(value)
    if isinstance(value, set | frozenset):
        return sorted(value, key=repr)  # sort so that every process writes the same bytes
    raise InvalidValue(
        f"The type {type_name(value)} does not have a corresponding schema type. Use a dict, a dataclass, "
        "a list, a string, a number or bytes."
    )
