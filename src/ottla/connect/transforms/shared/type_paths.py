"""Keeps a schemaless record's type header true while transformations move its fields.

The header lists a row's columns, even if the row is nested in a change event. Transformations see paths
instead, such as `("after", "born")`, so they need no special case for events.
"""

from collections.abc import Mapping
from functools import lru_cache
from typing import Final

from ottla.connect.api.records import Record
from ottla.connect.values.debezium import is_event
from ottla.connect.values.type_header import WHOLE, AnyRecord, field_types, with_types

Path = tuple[str, ...]
"""The names that lead to a field. The empty path is the whole key or value."""
TypesByPath = Mapping[Path, str]
_ROWS: Final = ("before", "after")
_SEPARATOR: Final = "\x1f"
"""Joins a nested field's path in the header. A dot won't do, because flattened names contain dots."""


def types_by_path(record: Record, header_name: str, value: object) -> TypesByPath:
    """Return the types that a header gives to the fields in `value`, which is the record's key or value."""
    types = field_types(record, None, header_name)
    return _by_path(tuple(types.items()), _is_event(value)) if types else {}


def with_types_by_path(record: AnyRecord, header_name: str, value: object, types: TypesByPath) -> AnyRecord:
    """Return a record whose header describes `value`, which is the record's key or value."""
    if _is_event(value):
        types = {path: logical for row in _ROWS for path, logical in types_below(types, (row,)).items()}
    by_name = {_SEPARATOR.join(path): logical for path, logical in types.items()}
    is_true = by_name == field_types(record, None, header_name)
    return record if is_true else with_types(record, header_name, by_name)


def types_below(types: TypesByPath, parent: Path) -> TypesByPath:
    """Return the types of a field and its parts, as if that field were the whole value."""
    return {path[len(parent) :]: logical for path, logical in types.items() if path[: len(parent)] == parent}


def types_nested(types: TypesByPath, name: str) -> TypesByPath:
    """Return the types of a value that has become the field `name`."""
    return {(name, *path): logical for path, logical in types.items()}


def types_without(types: TypesByPath, names: list[str]) -> TypesByPath:
    return {path: logical for path, logical in types.items() if not path or path[0] not in names}


def _is_event(value: object) -> bool:
    return isinstance(value, dict) and is_event(value)


@lru_cache(256)
def _by_path(types: tuple[tuple[str, str], ...], has_rows: bool) -> TypesByPath:
    paths = {() if name == WHOLE else tuple(name.split(_SEPARATOR)): logical for name, logical in types}
    return {(row, *path): logical for row in _ROWS for path, logical in paths.items()} if has_rows else paths
