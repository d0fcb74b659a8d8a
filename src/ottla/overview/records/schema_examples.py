"""Builds an example value from a schema, as a starting point for a user who writes a message by hand.

An example has the schema's fields and types, but it may break further rules such as a pattern.
"""

import json
from collections.abc import Callable
from typing import Any, Final

from google.protobuf.descriptor import FieldDescriptor
from referencing.exceptions import Unresolvable

from ottla.client.schemas.avro_logical import as_text, is_decimal, is_time
from ottla.client.schemas.json_validation import reference_resolver
from ottla.client.schemas.message_indexes import message_at
from ottla.client.schemas.schema import ResolvedSchema, parsed
from ottla.schemas.avro.types import Type

_VALUES_MAX: Final = 2_000
"""The limit on an example's size. Types that are used repeatedly can make it exponential in the schema's."""
_FIXED_BYTES_MAX: Final = 1_000
_AVRO_SCALARS: Final = {"null": None, "boolean": False, "int": 0, "long": 0, "float": 0.0, "double": 0.0}
_JSON_FORMATS: Final = {
    "date": "1970-01-01",
    "time": "00:00:00Z",
    "date-time": "1970-01-01T00:00:00Z",
    "uuid": "00000000-0000-0000-0000-000000000000",
}
_WELL_KNOWN: Final = {
    "google.protobuf.Timestamp": _JSON_FORMATS["date-time"],
    "google.protobuf.Duration": "0s",
}


class _TooLarge(Exception):
    """The example would have more than `_VALUES_MAX` values."""


def example_text(schema: ResolvedSchema) -> str:
    """Return an example as indented JSON, or an empty string if the schema is too large or is incomplete.

    May block while compiling Protobuf. Raises ValueError or RegistryError if the schema can't be parsed.
    """
    examples = _Examples()
    try:
        match schema.kind:
            case "AVRO":
                value = examples.avro(parsed(schema).model, ())
            case "PROTOBUF":
                value = examples.protobuf(message_at(parsed(schema).model.descriptor, [0]), ())
            case _:
                value = examples.json_schema(json.loads(schema.text), reference_resolver(schema), ())
    except (_TooLarge, RecursionError, Unresolvable):
        return ""
    return json.dumps(value, indent=2, ensure_ascii=False)


class _Examples:
    """Builds one example. `outer` holds the types being built, so that a recursive type stops at itself."""

    def __init__(self) -> None:
        self._value_count = 0

    def _count_value(self) -> None:
        self._value_count += 1
        if self._value_count > _VALUES_MAX:
            raise _TooLarge

    def avro(self, type_: Type, outer: tuple[Type, ...]) -> Any:
        self._count_value()
        inner = [branch for branch in type_.inner if branch not in outer]

        match type_.kind:
            case "record":
                return {name: self.avro(field.type, (*outer, type_)) for name, field in type_.fields.items()}
            case "union":
                return next((self.avro(branch, outer) for branch in inner if branch.kind != "null"), None)
            case "array":
                return [self.avro(item, outer) for item in inner]
            case "map":
                return {"key": self.avro(inner[0], outer)} if inner else {}
        return _avro_scalar(type_)

    def protobuf(self, message: Any, outer: tuple[Any, ...]) -> Any:
        self._count_value()
        if message.file.name == "google/protobuf/wrappers.proto":
            return self._protobuf_field(message.fields[0], outer)
        if message.file.package == "google.protobuf":  # these types have their own JSON forms
            return _WELL_KNOWN.get(message.full_name, "" if message.name == "FieldMask" else {})

        outer = *outer, message
        return {
            field.name: self._protobuf_field(field, outer)
            for field in message.fields
            if field.message_type not in outer
            and (field.containing_oneof is None or field.containing_oneof.fields[0] == field)
        }

    def _protobuf_field(self, field: Any, outer: tuple[Any, ...]) -> Any:
        self._count_value()
        if field.message_type and field.message_type.GetOptions().map_entry:
            return {}

        if field.message_type:
            value = self.protobuf(field.message_type, outer)
        elif field.enum_type:
            value = field.enum_type.values[0].name
        else:
            value = {FieldDescriptor.CPPTYPE_STRING: "", FieldDescriptor.CPPTYPE_BOOL: False}.get(
                field.cpp_type, 0
            )
        return [value] if field.default_value == [] else value

    def json_schema(self, rules: Any, resolver: Any, outer: tuple[Any, ...]) -> Any:
        """Return an example for a JSON Schema, or None if the schema is recursive or doesn't give a type."""
        self._count_value()
        if not isinstance(rules, dict) or any(rules is ancestor for ancestor in outer):
            return None
        outer = *outer, rules

        def example(inner: Any) -> Any:
            return self.json_schema(inner, resolver, outer)

        match rules:
            case {"examples": [value, *_]} | {"const": value} | {"enum": [value, *_]}:
                return value
            case {"default": value} if value not in (None, [], {}):
                return value
            case {"$ref": str(reference)}:
                target = resolver.lookup(reference)
                return self.json_schema(target.contents, target.resolver, outer)
            case {"allOf": [*parts]}:
                return _merged([*map(example, parts), example(_without(rules, "allOf"))])
            case {"anyOf": [*options]} | {"oneOf": [*options]} if "properties" not in rules:
                return next((value for value in map(example, options) if value is not None), None)
        return _json_of_type(rules, example)


def _json_of_type(rules: dict[str, Any], example: Callable[[Any], Any]) -> Any:
    """Return an example for a JSON Schema that doesn't refer to or combine other schemas."""
    match rules:
        case {"properties": dict(properties)}:
            values = {name: example(inner) for name, inner in properties.items()}
            required = rules.get("required", ())
            return {name: value for name, value in values.items() if value is not None or name in required}
        case {"prefixItems": [*items]} | {"items": [*items]}:
            return [example(item) for item in items]
        case {"items": item}:
            return [] if (value := example(item)) is None else [value]
    return _json_scalar(rules)


def _avro_scalar(type_: Type) -> Any:
    if is_decimal(type_):
        return 0
    if is_time(type_):
        return as_text(0, type_)
    if type_.kind == "enum":
        return next(iter(type_.attributes["symbols"]), "")
    if type_.kind == "fixed":
        return "0" * min(type_.attributes["size"], _FIXED_BYTES_MAX)
    if type_.attributes.get("logicalType") == "uuid":
        return _JSON_FORMATS["uuid"]
    return _AVRO_SCALARS.get(type_.kind, "")


def _json_scalar(rules: dict[str, Any]) -> Any:
    types = rules.get("type")
    match next((name for name in types if name != "null"), None) if isinstance(types, list) else types:
        case "string":
            return _JSON_FORMATS.get(str(rules.get("format")), "")
        case "integer" | "number":
            match rules:
                case {"exclusiveMinimum": int(limit) | float(limit)}:
                    return limit + 1
            return rules.get("minimum", 0)
        case "boolean":
            return False
        case "array":
            return []
        case "object":
            return {}
    return None


def _without(rules: dict[str, Any], keyword: str) -> dict[str, Any]:
    return {name: rule for name, rule in rules.items() if name != keyword}


def _merged(values: list[Any]) -> Any:
    """Combine the examples for the parts of an `allOf`: all their fields, or else the first value."""
    if objects := [value for value in values if isinstance(value, dict)]:
        return {name: value for fields in objects for name, value in fields.items()}
    return next((value for value in values if value is not None), None)
