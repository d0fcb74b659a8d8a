"""Converts between Protobuf message types and Connect schemas, as Confluent's converter does."""

import json
from collections.abc import Iterator
from dataclasses import replace
from itertools import count
from typing import Any, Final

from google.protobuf.descriptor_pb2 import DescriptorProto, FieldDescriptorProto
from google.protobuf.message_factory import GetMessageClass

from ottla.connect.api.errors import DataError
from ottla.connect.api.schema import DATE_SCHEMA, TIME_SCHEMA, TIMESTAMP_SCHEMA, Schema, Type, decimal_schema
from ottla.connect.converters.registered.base import NotInConnect
from ottla.connect.converters.registered.names import sanitize_name, sanitize_names

DECIMAL: Final = "confluent.type.Decimal"
LOGICAL: Final = {
    "google.type.Date": (DATE_SCHEMA, "google/type/date.proto"),
    "google.type.TimeOfDay": (TIME_SCHEMA, "google/type/timeofday.proto"),
    "google.protobuf.Timestamp": (TIMESTAMP_SCHEMA, "google/protobuf/timestamp.proto"),
    DECIMAL: (decimal_schema(0), "confluent/type/decimal.proto"),
}
"""The message types that represent logical types, and the `.proto` files that define them."""
JSON_MESSAGES: Final = ("google.protobuf.Struct", "google.protobuf.Value", "google.protobuf.ListValue")
"""The message types that hold arbitrary JSON. Connect lacks recursive types, so their values become JSON
strings."""
_SCALARS: Final = {
    **dict.fromkeys((Type.INT8, Type.INT16, Type.INT32), "int32"),
    Type.INT64: "int64",
    Type.FLOAT32: "float",
    Type.FLOAT64: "double",
    Type.BOOLEAN: "bool",
    Type.STRING: "string",
    Type.BYTES: "bytes",
}
_TYPES: Final = {
    **{name: type_ for type_, name in _SCALARS.items()},
    "sint32": Type.INT32,
    "sfixed32": Type.INT32,
    "enum": Type.STRING,
}
"""The Connect type for each Protobuf type. Integer types that are not listed become INT64."""
_TAG: Final = "io.confluent.connect.protobuf.Tag"
_FIELDS_MAX: Final = 100_000
_NULL_OFFSET: Final = 100_000
"""Arrays and maps can't be null in Protobuf, so a flag field marks null.

The flag's field number is the array's or map's number plus this offset.
"""
_NULL_OF: Final = "connect.null.of"
_NAME = "connect.schema.name"
_VERSION = "connect.schema.version"


def is_wrapper(message: Any) -> bool:
    return bool(message.file.name == "google/protobuf/wrappers.proto")


def is_map(field: Any) -> bool:
    return field.message_type is not None and bool(field.message_type.GetOptions().map_entry)


def oneof_name(field: Any) -> str | None:
    """Return the name of the struct that represents a field's oneof. `optional` does not count as a oneof."""
    oneof = field.containing_oneof
    if oneof is None or (len(oneof.fields) == 1 and oneof.name.lstrip("_X") == field.name.lstrip("_X")):
        return None
    return f"{oneof.name}_{list(field.containing_type.oneofs).index(oneof)}"


def parameters_of(field: Any) -> dict[str, str]:
    """Return the parameters in a field's `confluent.field_meta` option."""
    try:
        option = field.file.pool.FindExtensionByName("confluent.field_meta")
    except KeyError:
        return {}
    options = GetMessageClass(option.containing_type).FromString(field.GetOptions().SerializeToString())
    return dict(options.Extensions[option].params)


def declared_scale(field: Any) -> int | None:
    """Return a decimal field's declared scale.

    If the field doesn't declare a scale, its Connect value is a string of digits.
    """
    scale = parameters_of(field).get("scale", "")
    return int(scale) if scale.removeprefix("-").isdecimal() else None


def key_of(field: Any) -> str:
    """Return a field's Connect name, which may contain characters that Protobuf does not allow."""
    return parameters_of(field).get("connect.name", str(field.name))


def null_flags(message: Any) -> dict[str, str]:
    """Map the name of each nullable array or map to the name of its null flag."""
    return {name: field.name for field in message.fields if (name := parameters_of(field).get(_NULL_OF))}


def fields_of(message: Any) -> list[Any]:
    """Return a message's fields, excluding the flags that mark an array or map as null."""
    return [field for field in message.fields if _NULL_OF not in parameters_of(field)]


def _numbers(struct: Schema, previous: Any) -> tuple[dict[str, int], list[int]]:
    """Assign a number to each field, and also return the retired numbers that must not be reused.

    Fields keep their numbers from `previous`, the latest registered message, so that dropping a column from a
    table does not renumber the other fields.
    """
    old = dict[str, int]()
    used = set[int]()
    if previous is not None:
        previous.CopyToProto(proto := DescriptorProto())
        old = {key_of(field): field.number for field in fields_of(previous)}
        used = {*old.values(), *(n for r in proto.reserved_range for n in range(r.start, r.end)[:1_000])}

    stated = {key: int((field.parameters or {}).get(_TAG, 0)) for key, field in struct.fields.items()}
    taken = used | set(stated.values())
    free = (number for number in count(1) if number not in taken)
    numbers = {key: stated[key] or old.get(key, 0) for key in stated}
    for key, number in numbers.items():
        if not number or (not stated[key] and number in stated.values()):
            numbers[key] = next(free)
    return numbers, sorted(used - set(numbers.values()))


class ProtobufWriter:
    """Writes the `.proto` file for one Connect schema. Raises DataError."""

    def __init__(self) -> None:
        self._imports: set[str] = set()

    def write(self, schema: Schema, previous: Any = None) -> str:
        """Return the `.proto` source of a schema. `previous` describes the subject's latest version."""
        if schema.type is not Type.STRUCT:
            raise DataError("Protobuf needs a struct. Use HoistField, or StringConverter for keys.")
        *package, name = map(sanitize_name, (schema.name or "ConnectDefault1").split("."))
        body = list(self._message(name, schema, previous and previous.message_types_by_name.get(name)))
        head = ['syntax = "proto3";', *[f"package {'.'.join(package)};"] * bool(package)]
        return "\n".join([*head, *(f'import "{path}";' for path in sorted(self._imports)), "", *body, ""])

    def _message(self, name: str, struct: Schema, previous: Any) -> Iterator[str]:
        yield f"message {name} {{"
        numbers, reserved = _numbers(struct, previous)
        yield from (f"  reserved {number};" for number in reserved)
        # The fields' JSON names must be unique too.
        for key, field in sanitize_names(struct.fields, lambda name: name.replace("_", "").lower()):
            lines = self._field(key, field, struct.fields[key], number=numbers[key], previous=previous)
            yield from (f"  {line}" for line in lines)
        yield "}"

    def _field(self, key: str, name: str, schema: Schema, *, number: int, previous: Any) -> Iterator[str]:
        item = schema.value_schema or schema
        if item.value_schema is not None:
            raise DataError(f"Protobuf can't nest arrays or maps directly inside each other, as in {name}.")

        type_, file = next(
            (
                (f".{message}", file)
                for message, (logical, file) in LOGICAL.items()
                if (logical.name, logical.type) == (item.name, item.type)
            ),
            (_SCALARS.get(item.type, f"{name[:1].upper()}{name[1:]}Type"), ""),
        )

        if item.type is Type.STRUCT:
            yield from self._message(type_, item, previous and previous.nested_types_by_name.get(type_))
        if schema.key_schema is not None:
            type_ = f"map<{_SCALARS.get(schema.key_schema.type)}, {type_}>"
        elif schema.type is Type.ARRAY or (schema.optional and type_ in _TYPES):
            type_ = f"{'repeated' if schema.type is Type.ARRAY else 'optional'} {type_}"

        parameters = {
            "connect.type": item.type.lower() if item.type in (Type.INT8, Type.INT16) else None,
            "connect.name": key if key != name else None,
            "scale": (item.parameters or {}).get("scale") if file else None,
            _NAME: None if file else item.name,
            _VERSION: None if file or item.version is None else str(item.version),
        }
        self._imports.update(filter(None, [file]))
        yield f"{type_} {name} = {number}{self._option(parameters)};"

        schema_parameters = schema.parameters or {}
        if (
            item is not schema
            and schema.optional
            and (_TAG not in schema_parameters or _NULL_OF in schema_parameters)
        ):
            yield f"bool {name}_is_null_{number} = {number + _NULL_OFFSET}{self._option({_NULL_OF: name})};"

    def _option(self, parameters: dict[str, str | None]) -> str:
        pairs = [
            f"{{key: {json.dumps(k)}, value: {json.dumps(v, ensure_ascii=False)}}}"
            for k, v in parameters.items()
            if v
        ]
        if not pairs:
            return ""
        self._imports.add("confluent/meta.proto")
        return f" [(.confluent.field_meta) = {{params: [{', '.join(pairs)}]}}]"


class ProtobufReader:
    """Converts a message descriptor to a Connect schema. Raises NotInConnect."""

    def __init__(self) -> None:
        self._count = 0

    def read(self, message: Any, entered: tuple[str, ...] = ()) -> Schema:
        if message.full_name in entered:
            raise NotInConnect

        fields: dict[str, Any] = {}
        flags = null_flags(message)
        for field in fields_of(message):
            schema = self._field(field, (*entered, message.full_name))
            own = {_TAG: str(field.number)} | ({_NULL_OF: field.name} if field.name in flags else {})
            schema = replace(schema, parameters={**(schema.parameters or {}), **own})
            if (oneof := oneof_name(field)) is None:
                fields[key_of(field)] = schema
            else:
                fields.setdefault(oneof, Schema(Type.STRUCT, optional=True)).fields[field.name] = schema
        return Schema(Type.STRUCT, name=message.full_name, fields=fields)

    def _field(self, field: Any, entered: tuple[str, ...]) -> Schema:
        self._count += 1
        if self._count > _FIELDS_MAX:
            raise NotInConnect

        parameters = parameters_of(field)
        if is_map(field):
            key, value = field.message_type.fields
            key = self._item(key, key, entered)
            value = _named(self._item(value, field, entered), parameters)
            return Schema(Type.MAP, optional=True, key_schema=key, value_schema=value)
        item = _named(self._item(field, field, entered), parameters)
        return (
            Schema(Type.ARRAY, optional=True, value_schema=item) if field.is_repeated else item.as_optional()
        )

    def _item(self, field: Any, owner: Any, entered: tuple[str, ...]) -> Schema:
        """Convert a field's type.

        Options are read from `owner`, which is either the field itself or the map that contains the field.
        """
        parameters = parameters_of(owner)
        message = field.message_type
        if message is None:
            name = FieldDescriptorProto.Type.Name(field.type).removeprefix("TYPE_").lower()
            is_small = name == "int32" and parameters.get("connect.type") in ("int8", "int16")
            return Schema(
                Type(parameters["connect.type"].upper()) if is_small else _TYPES.get(name, Type.INT64)
            )
        if message.full_name == DECIMAL and (scale := declared_scale(owner)) is not None:
            return decimal_schema(scale)
        if message.full_name in (DECIMAL, *JSON_MESSAGES):
            return Schema(Type.STRING, name=message.full_name, version=1)
        if is_wrapper(message):
            return self._item(message.fields[0], owner, entered)
        return LOGICAL[message.full_name][0] if message.full_name in LOGICAL else self.read(message, entered)


def _named(schema: Schema, parameters: dict[str, str]) -> Schema:
    """Restore a schema name such as `io.debezium.time.Date`. Without the name, a sink sees only a number."""
    version = parameters.get(_VERSION, "")
    return replace(
        schema,
        name=parameters.get(_NAME, schema.name),
        version=int(version[:10]) if version.isdecimal() else schema.version,
    )
