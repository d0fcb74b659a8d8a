"""Converts between the messages of Protobuf and Connect's schemas, as Confluent's converter does."""

import json
from collections.abc import Iterator
from dataclasses import replace
from typing import Any, Final

from google.protobuf.descriptor_pb2 import FieldDescriptorProto
from google.protobuf.message_factory import GetMessageClass

from ottla.connect.api.errors import DataError
from ottla.connect.api.schema import DATE_SCHEMA, TIME_SCHEMA, TIMESTAMP_SCHEMA, Schema, Type, decimal_schema
from ottla.connect.converters.registered.avro_schemas import valid_name
from ottla.connect.converters.registered.base import NotInConnect

DECIMAL: Final = "confluent.type.Decimal"
LOGICAL: Final = {
    "google.type.Date": (DATE_SCHEMA, "google/type/date.proto"),
    "google.type.TimeOfDay": (TIME_SCHEMA, "google/type/timeofday.proto"),
    "google.protobuf.Timestamp": (TIMESTAMP_SCHEMA, "google/protobuf/timestamp.proto"),
    DECIMAL: (decimal_schema(0), "confluent/type/decimal.proto"),
}
"""The messages that stand for logical types, with their files."""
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
"""All other integers are INT64."""
_TAG: Final = "io.confluent.connect.protobuf.Tag"
_FIELDS_MAX: Final = 100_000


def is_wrapper(message: Any) -> bool:
    return bool(message.file.name == "google/protobuf/wrappers.proto")


def is_map(field: Any) -> bool:
    return field.message_type is not None and bool(field.message_type.GetOptions().map_entry)


def oneof_name(field: Any) -> str | None:
    """Return the name of the struct that has the fields of a oneof. `optional` is no oneof here."""
    oneof = field.containing_oneof
    if oneof is None or (len(oneof.fields) == 1 and oneof.name.lstrip("_X") == field.name.lstrip("_X")):
        return None
    return f"{oneof.name}_{list(field.containing_type.oneofs).index(oneof)}"


def parameters_of(field: Any) -> dict[str, str]:
    """Return the parameters in the option `confluent.field_meta`."""
    try:
        option = field.file.pool.FindExtensionByName("confluent.field_meta")
    except KeyError:
        return {}
    options = GetMessageClass(option.containing_type).FromString(field.GetOptions().SerializeToString())
    return dict(options.Extensions[option].params)


class ProtobufWriter:
    """Writes the file of one schema. Raises DataError."""

    def __init__(self) -> None:
        self._imports: set[str] = set()

    def write(self, schema: Schema) -> str:
        if schema.type is not Type.STRUCT:
            raise DataError("Protobuf needs a struct. Use HoistField, or StringConverter for keys.")
        *package, name = map(valid_name, (schema.name or "ConnectDefault1").split("."))
        body = list(self._message(name, schema))
        head = ['syntax = "proto3";', *[f"package {'.'.join(package)};"] * bool(package)]
        return "\n".join([*head, *(f'import "{each}";' for each in sorted(self._imports)), "", *body, ""])

    def _message(self, name: str, struct: Schema) -> Iterator[str]:
        yield f"message {name} {{"
        numbers = [int((each.parameters or {}).get(_TAG, 0)) for each in struct.fields.values()]
        free = (each for each in range(1, 2 * len(numbers) + 1) if each not in numbers)
        for (key, schema), number in zip(struct.fields.items(), numbers, strict=True):
            yield from (f"  {line}" for line in self._field(key, schema, number or next(free)))
        yield "}"

    def _field(self, key: str, schema: Schema, number: int) -> Iterator[str]:
        name, item = valid_name(key), schema.value_schema or schema
        if item.value_schema is not None:
            raise DataError(f"Protobuf has no arrays or maps directly inside each other, as in {name}.")
        type_, file = next(
            ((f".{message}", file) for message, (each, file) in LOGICAL.items() if each.name == item.name),
            (_SCALARS.get(item.type, f"{name[:1].upper()}{name[1:]}Type"), ""),
        )
        if item.type is Type.STRUCT:
            yield from self._message(type_, item)
        if schema.key_schema is not None:
            type_ = f"map<{_SCALARS.get(schema.key_schema.type)}, {type_}>"
        elif schema.type is Type.ARRAY or (schema.optional and type_ in _TYPES):
            type_ = f"{'repeated' if schema.type is Type.ARRAY else 'optional'} {type_}"
        parameters = {
            "connect.type": item.type.lower() if item.type in (Type.INT8, Type.INT16) else None,
            "connect.name": key if key != name else None,
            "scale": (item.parameters or {}).get("scale") if file else None,
        }
        pairs = [
            f"{{key: {json.dumps(k)}, value: {json.dumps(v, ensure_ascii=False)}}}"
            for k, v in parameters.items()
            if v
        ]
        self._imports.update(filter(None, (file, "confluent/meta.proto" * bool(pairs))))
        option = f" [(confluent.field_meta) = {{params: [{', '.join(pairs)}]}}]" * bool(pairs)
        yield f"{type_} {name} = {number}{option};"


class ProtobufReader:
    """Returns the schema of Connect for one message. Raises NotInConnect."""

    def __init__(self) -> None:
        self._count = 0

    def read(self, message: Any, entered: tuple[str, ...] = ()) -> Schema:
        if message.full_name in entered:
            raise NotInConnect
        fields: dict[str, Any] = {}
        for each in message.fields:
            schema = self._field(each, (*entered, message.full_name))
            schema = replace(schema, parameters={**(schema.parameters or {}), _TAG: str(each.number)})
            if (oneof := oneof_name(each)) is None:
                fields[parameters_of(each).get("connect.name", each.name)] = schema
            else:
                fields.setdefault(oneof, Schema(Type.STRUCT, optional=True)).fields[each.name] = schema
        return Schema(Type.STRUCT, name=message.full_name, fields=fields)

    def _field(self, field: Any, entered: tuple[str, ...]) -> Schema:
        self._count += 1
        if self._count > _FIELDS_MAX:
            raise NotInConnect
        parameters = parameters_of(field)
        if is_map(field):
            key, value = (self._item(each, parameters, entered) for each in field.message_type.fields)
            return Schema(Type.MAP, optional=True, key_schema=key, value_schema=value)
        item = self._item(field, parameters, entered)
        return (
            Schema(Type.ARRAY, optional=True, value_schema=item) if field.is_repeated else item.as_optional()
        )

    def _item(self, field: Any, parameters: dict[str, str], entered: tuple[str, ...]) -> Schema:
        message = field.message_type
        if message is None:
            name = FieldDescriptorProto.Type.Name(field.type).removeprefix("TYPE_").lower()
            is_small = name == "int32" and parameters.get("connect.type") in ("int8", "int16")
            return Schema(
                Type(parameters["connect.type"].upper()) if is_small else _TYPES.get(name, Type.INT64)
            )
        if message.full_name == DECIMAL:
            if not parameters.get("scale", "").lstrip("-").isdecimal():  # each value has its own
                raise NotInConnect
            return decimal_schema(int(parameters["scale"]))
        if is_wrapper(message):
            return self._item(message.fields[0], parameters, entered)
        return LOGICAL[message.full_name][0] if message.full_name in LOGICAL else self.read(message, entered)
