"""Derives Connect schemas from the annotations of dataclasses, named tuples and `msgspec.Struct`s."""

from collections.abc import Mapping, Sequence
from dataclasses import fields, is_dataclass, replace
from datetime import date, datetime, time
from decimal import Decimal
from enum import Enum
from functools import lru_cache
from types import NoneType, UnionType
from typing import Annotated, Any, Final, Literal, Union, get_args, get_origin, get_type_hints
from uuid import UUID

from msgspec import Struct, structs

from ottla.connect.api.errors import ConnectError
from ottla.connect.api.schema import DATE_SCHEMA, TIME_SCHEMA, TIMESTAMP_SCHEMA, Schema, Type
from ottla.connect.values.python_types import simplify_value

PRIMITIVES: Final = {
    str: Schema(Type.STRING),
    bytes: Schema(Type.BYTES),
    bool: Schema(Type.BOOLEAN),
    int: Schema(Type.INT64),
    float: Schema(Type.FLOAT64),
}
_SCALARS: Final = {
    **PRIMITIVES,
    UUID: PRIMITIVES[str],
    datetime: TIMESTAMP_SCHEMA,
    date: DATE_SCHEMA,
    time: TIME_SCHEMA,
}


@lru_cache(1_000)
def schema_of_class(class_: Any) -> Schema | None:
    """Return the struct schema for a class with typed fields, or else None. Raises ConnectError."""
    return _struct(class_, ())


def as_connect_value(value: Any) -> Any:
    """Replace all objects in a value with dictionaries, lists and scalars. Raises DataError."""
    if value is None or isinstance(value, bool | Decimal | date | time):
        return value
    value = simplify_value(value)
    if isinstance(value, dict):
        return {as_connect_value(key): as_connect_value(item) for key, item in value.items()}
    return list(map(as_connect_value, value)) if isinstance(value, list) else value


def _struct(class_: type, outer: tuple[type, ...]) -> Schema | None:
    """Build a class's struct schema. `outer` lists the enclosing classes, to detect recursion."""
    defaults = _field_defaults(class_)
    if not defaults or class_ in outer:
        return None

    try:
        annotations = get_type_hints(class_, include_extras=True)
    except NameError as error:
        raise ConnectError(f"The module of {class_.__name__} must define or import {error.name}.") from None

    schemas = {}
    for name, default in defaults.items():
        schema = _schema(annotations.get(name), (*outer, class_))
        if schema is None:
            raise ConnectError(
                f"The type of {class_.__name__}.{name} has no schema. Choose another type, or add a schema, "
                "as in Annotated[Decimal, decimal_schema(2)]."
            )
        # Optional fields never get a default, because converters would write the default in place of None.
        has_default = not schema.optional and isinstance(default, (*PRIMITIVES, Enum))
        schemas[name] = replace(schema, default=as_connect_value(default)) if has_default else schema
    return Schema(Type.STRUCT, name=class_.__name__, fields=schemas)


def _field_defaults(class_: Any) -> dict[str, object]:
    if is_dataclass(class_):
        return {field.name: field.default for field in fields(class_)}
    if issubclass(class_, Struct):
        return {field.name: field.default for field in structs.fields(class_)}
    defaults = getattr(class_, "_field_defaults", {})
    return {name: defaults.get(name) for name in getattr(class_, "_fields", ())}


def _schema(annotation: Any, outer: tuple[type, ...]) -> Schema | None:
    origin = get_origin(annotation)
    arguments = get_args(annotation)
    if origin is Annotated:
        explicit = [argument for argument in arguments if isinstance(argument, Schema)]
        if explicit and NoneType in get_args(arguments[0]):
            return explicit[0].as_optional()
        return explicit[0] if explicit else _schema(arguments[0], outer)
    if origin is Literal:
        return _of_choices(arguments)
    if origin is not None:
        return _generic(
            origin, [_schema(inner, outer) for inner in arguments if inner not in (NoneType, ...)]
        )
    if not isinstance(annotation, type):
        return _schema(annotation.__supertype__, outer) if hasattr(annotation, "__supertype__") else None
    if issubclass(annotation, Enum):
        return _of_choices([member.value for member in annotation])
    return _SCALARS.get(annotation) or _struct(annotation, outer)


def _generic(origin: object, arguments: list[Schema | None]) -> Schema | None:
    match arguments:
        case [Schema() as inner] if origin in (Union, UnionType):
            return inner.as_optional()
        case [Schema() as element] if origin in (list, tuple, set, frozenset, Sequence):
            return Schema(Type.ARRAY, value_schema=element)
        case [Schema() as key, Schema() as value] if origin in (dict, Mapping):
            return Schema(Type.MAP, key_schema=key, value_schema=value)
    return None


def _of_choices(values: Sequence[object]) -> Schema | None:
    types = set(map(type, values))
    return PRIMITIVES.get(types.pop()) if len(types) == 1 else None
