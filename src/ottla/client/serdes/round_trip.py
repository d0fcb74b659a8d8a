"""Checks that data decodes to an equal value. State stores, internal topics and Avro require this."""

import re
from collections.abc import Callable, Mapping
from dataclasses import fields, is_dataclass
from datetime import datetime
from decimal import InvalidOperation
from functools import lru_cache
from typing import Any

from ottla.client.serdes.invalid_data import InvalidData

_MSGSPEC_PATH = re.compile(r" - at (`key` in )?`\$[^`]*`\Z")
_MSGSPEC_TEXTS_WITHOUT_DATA = ("Expected `", "Object missing required", "JSON is malformed", "Input data was")

Tolerance = Callable[[Any, Any], bool]
"""Decides whether a difference is acceptable, given the written value and the value that was read back."""


class ChangedData(InvalidData):
    """The data can be encoded, but wouldn't decode to an equal value."""


def check_round_trip(written: Any, read: Any, tolerates: Tolerance | None = None) -> None:
    """Raise ChangedData, with the path of the first difference, unless `read` matches `written`.

    Objects are compared field by field, so their classes don't need to define `__eq__`. An empty list or
    tuple may be read back as None or `[]`, because FHIR's JSON omits empty lists.
    """
    _compare(written, read, "$", tolerates)


def field_names(data: object) -> tuple[str, ...] | None:
    """Return the field names of a dataclass, struct, attrs class or pydantic model, or else None."""
    class_: type = type(data)
    return fields_of_class(class_)


@lru_cache(1_000)
def fields_of_class(class_: Any) -> tuple[str, ...] | None:
    """Like `field_names`, but for a class."""
    if is_dataclass(class_):
        return tuple(field.name for field in fields(class_))
    if hasattr(class_, "__attrs_attrs__"):
        return tuple(attribute.name for attribute in class_.__attrs_attrs__)
    if hasattr(class_, "model_fields"):
        return (*class_.model_fields, "model_extra")
    return tuple(class_.__struct_fields__) if hasattr(class_, "__struct_fields__") else None


def from_msgspec(error: Exception) -> InvalidData:
    """Convert a msgspec error, dropping any message that could quote a value (as enum errors do)."""
    text = str(error)
    if error.__cause__ is None and text.startswith(_MSGSPEC_TEXTS_WITHOUT_DATA):
        return InvalidData(text)
    path = _MSGSPEC_PATH.search(text)
    return InvalidData(f"Invalid value{path[0] if path else ''}")


def is_equal(written: Any, read: Any) -> bool:
    """Like `==`, but compare aware datetimes as instants.

    In the hour that repeats when daylight saving time ends, `==` is always false across time zones.
    """
    if isinstance(written, datetime) and isinstance(read, datetime) and written.tzinfo and read.tzinfo:
        return not written - read
    try:
        return bool(written == read)
    except (InvalidOperation, ValueError):  # a signaling NaN, or a NumPy array, which has no truth value
        return False


def _array_as_list(data: Any) -> Any:
    """Convert a NumPy array to a list, and return any other object unchanged."""
    return data.tolist() if hasattr(data, "__array__") and hasattr(data, "tolist") and data.ndim else data


def _stays_empty(written: Any, read: Any) -> bool:
    """Return whether an empty list or tuple was read back as None or an empty list.

    Don't extend this to enums or to tuples with items: the application's comparisons, such as
    `value == (1, 2)`, would silently become false.
    """
    is_empty = type(written) in (list, tuple) and not written
    return is_empty and (read is None or (type(read) is list and not read))


def _compare(written: Any, read: Any, path: str, tolerates: Tolerance | None) -> None:
    if is_equal(written, read) or _stays_empty(written, read):
        return

    written, read = _array_as_list(written), _array_as_list(read)
    if type(written) is type(read) and (names := field_names(written)) is not None:
        for name in names:
            _compare(getattr(written, name, None), getattr(read, name, None), f"{path}.{name}", tolerates)
    elif type(written) is type(read) and isinstance(written, list | tuple) and len(written) == len(read):
        for index, (item, read_item) in enumerate(zip(written, read, strict=True)):
            _compare(item, read_item, f"{path}[{index}]", tolerates)
    elif isinstance(written, Mapping) and isinstance(read, Mapping):
        if not written.keys() <= read.keys():
            raise ChangedData(f"A key would be different when read back - at `{path}`")
        for key, item in written.items():  # `read` may have extra keys, from the schema's defaults
            _compare(item, read[key], f"{path}[...]", tolerates)
    elif tolerates is None or not tolerates(written, read):
        was = type(written).__name__
        becomes = type(read).__name__
        raise ChangedData(f"`{was}` would be read back as a different `{becomes}` - at `{path}`")
