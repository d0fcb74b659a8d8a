"""A converter for JSON Schema, which uses the same `connect.*` keywords as Confluent's."""

import json
from contextlib import suppress
from dataclasses import replace
from decimal import Decimal
from typing import Any, Final, Literal

from ottla.client.schemas.as_json import check_json
from ottla.client.schemas.schema import ResolvedSchema, parsed
from ottla.client.schemas.time_formats import KEYWORD
from ottla.config.settings import setting
from ottla.connect.api.errors import DataError
from ottla.connect.api.schema import DECIMAL_NAME, Schema, Type
from ottla.connect.converters.json.reading import ALLOWANCE, Rules, read_schemaless, reader_of
from ottla.connect.converters.json.syntax import read_json, write_json
from ottla.connect.converters.json.writing import Writers
from ottla.connect.converters.registered.base import Decoder, Encoder, NotInConnect, RegisteredConverter
from ottla.connect.converters.registered.defaults import has_defaults, with_defaults
from ottla.connect.values.times import ISO_SCHEMAS
from ottla.schemas.json_schema.nodes import NOTHING, Node

_JSON_TYPES: Final = {
    **dict.fromkeys((Type.INT8, Type.INT16, Type.INT32, Type.INT64), "integer"),
    Type.FLOAT32: "number",
    Type.FLOAT64: "number",
    Type.BYTES: "string",
    Type.STRING: "string",
    Type.BOOLEAN: "boolean",
    Type.ARRAY: "array",
    Type.MAP: "object",
    Type.STRUCT: "object",
}
_TYPES: Final = {name: type_ for type_, name in _JSON_TYPES.items()}
"""The Connect type for each JSON type. If several match, the last one wins."""
_NODES_MAX: Final = 100_000
_UNDECLARED: Final = (
    "The record has a property that its JSON Schema doesn't declare. Declare it, or set the converter's "
    "object.additional.properties=true to drop such properties."
)


class JsonSchemaConverter(RegisteredConverter):
    """Reads and writes JSON, keeping its JSON Schemas in a schema registry."""

    class_name = "io.confluent.connect.json.JsonSchemaConverter"
    kind = "JSON"

    decimal_format: Literal["BASE64", "NUMERIC"] = setting(default="BASE64", importance="LOW")
    """How to write a Decimal: as its unscaled bytes in Base64, or as a JSON number."""
    object_additional_properties: bool = False
    """Whether registered schemas allow additional properties. If they do, adding a field is an incompatible
    change.

    When reading, `true` drops the properties that a record's schema doesn't declare, and `false` rejects a
    record that has any.
    """

    def __post_init__(self) -> None:
        super().__post_init__()
        self._fractions: type[float] | type[Decimal] = float

    def use_exact_numbers(self) -> None:
        self._fractions = Decimal

    def _text_of(self, schema: Schema) -> str:
        return write_json(self._json_of(replace(schema, optional=False))).decode()

    def _encoder(self, registered: ResolvedSchema, schema: Schema | None) -> Encoder:
        write = self._json_writers().of(schema)

        def encode(value: Any) -> bytes:
            content = write_json(write(value))
            if self.use_latest_version:
                check_json(registered, json.loads(content))
            return content

        return encode

    def _decoder(self, registered: ResolvedSchema) -> Decoder:
        rules = Rules(replaces_null=False)
        try:
            schema = _Reader().read(parsed(registered).model, ())
            read = reader_of(schema, rules)
        except (NotInConnect, DataError):
            return lambda content: (
                None,
                read_schemaless(read_json(content, self._fractions), self._fractions),
            )

        needs_defaults = has_defaults(schema)

        def decode(content: bytes) -> tuple[Schema, Any]:
            rules.allowance = ALLOWANCE + 4 * len(content)
            value = read(tree := read_json(content, Decimal))
            if not self.object_additional_properties and _has_undeclared(tree, schema):
                raise DataError(_UNDECLARED)
            return schema, with_defaults(value, schema, tree) if needs_defaults else value

        return decode

    def _json_writers(self) -> Writers:
        return Writers(False, self.decimal_format == "NUMERIC")

    def _json_of(self, schema: Schema) -> dict[str, Any]:
        is_number = schema.name == DECIMAL_NAME and self.decimal_format == "NUMERIC"
        is_implied = schema.type in (Type.STRING, Type.BOOLEAN, Type.ARRAY, Type.STRUCT)
        keywords = {
            "type": "number" if is_number else _JSON_TYPES[schema.type],
            "title": schema.name,
            "description": schema.doc,
            "connect.type": None if is_implied else schema.type.lower(),
            "connect.version": schema.version,
            "connect.parameters": schema.parameters and dict(schema.parameters),
            "default": None if schema.default is None else self._json_writers().of(schema)(schema.default),
            **self._parts_of(schema),
        }
        definition = {key: value for key, value in keywords.items() if value is not None}
        return {"oneOf": [{"type": "null"}, definition]} if schema.optional else definition

    def _parts_of(self, schema: Schema) -> dict[str, Any]:
        keys = schema.key_schema
        values = schema.value_schema
        if schema.type is Type.STRUCT:
            return {
                "properties": {
                    name: {"connect.index": index, **self._json_of(field)}
                    for index, (name, field) in enumerate(schema.fields.items())
                },
                "additionalProperties": None if self.object_additional_properties else False,
            }
        if keys is not None and keys.type is not Type.STRING:
            raise DataError("Map keys must be strings in JSON Schema. Use AvroConverter instead.")
        return {} if values is None else {"additionalProperties" if keys else "items": self._json_of(values)}


def _has_undeclared(tree: Any, schema: Schema | None) -> bool:
    """Return whether reading this JSON with `schema` drops a property that isn't null."""
    if schema is None or not isinstance(tree, dict | list):
        return False
    if schema.type is Type.STRUCT and isinstance(tree, dict):
        fields = schema.fields
        return any(
            _has_undeclared(child, fields[name]) if name in fields else child is not None
            for name, child in tree.items()
        )
    children = tree.values() if isinstance(tree, dict) else tree
    return any(_has_undeclared(child, schema.value_schema) for child in children)


class _Reader:
    """Converts a JSON Schema node to a Connect schema. Raises NotInConnect."""

    def __init__(self) -> None:
        self._count = 0

    def read(self, node: Node, entered: tuple[Node, ...]) -> Schema:
        schema = self._without_default(node, entered)
        if (default := node.source.get("default")) is not None:
            with suppress(DataError):  # ignore a default that has the wrong type
                tree = read_json(json.dumps(default).encode(), Decimal)
                return replace(schema, default=reader_of(schema, Rules(replaces_null=False))(tree))
        return schema

    def _without_default(self, node: Node, entered: tuple[Node, ...]) -> Schema:
        self._count += 1
        if node in entered or self._count > _NODES_MAX:
            raise NotInConnect
        entered = (*entered, node)

        branches = [branch for key in ("allOf", "anyOf", "oneOf") for branch in node.get(key, ())]
        others = [branch for branch in branches if branch.get("type") != {"null"}]
        if "type" not in node and len(others) == 1 and "properties" not in node:
            inner = self.read(others[0], entered)
            return inner.as_optional() if len(branches) > 1 else inner

        types = node.get("type") or {
            "string" if isinstance(value, str) else "" for value in node.get("enum", {}).values()
        }
        names = types - {"null"} - ({"integer"} if "number" in types else set())
        if len(names) != 1 or not names <= _TYPES.keys() or any("enum" not in branch for branch in branches):
            raise NotInConnect
        return replace(self._of_type(node, min(names), entered), optional="null" in types)

    def _of_type(self, node: Node, name: str, entered: tuple[Node, ...]) -> Schema:
        source = node.source
        others = node.get("additionalProperties")
        stated = str(source.get("connect.type")).upper()
        is_stated = _JSON_TYPES.get(stated) == name or stated == Type.BYTES  # type: ignore[call-overload]
        type_ = Type(stated) if is_stated else _TYPES[name]

        parts = dict[str, Any]()
        if name == "array":
            if "prefixItems" in node:
                raise NotInConnect
            parts = {"value_schema": self.read(node.get("items", Node()), entered)}
        elif name == "object" and "properties" not in node:
            type_ = Type.MAP
            parts = {"key_schema": Schema(Type.STRING), "value_schema": self.read(others or Node(), entered)}
        elif name == "object":
            if "patternProperties" in node or (others and others is not NOTHING):
                raise NotInConnect
            type_ = Type.STRUCT
            parts = {"fields": self._fields(node, entered)}

        is_named = name == "object" or "connect.version" in source  # other titles only repeat a field's name
        described: dict[str, Any] = {
            "name": source.get("title") if is_named else None,
            "doc": source.get("description"),
        }
        described |= {key: source.get(f"connect.{key}") for key in ("version", "parameters")}
        iso = ISO_SCHEMAS.get(str(source.get("format", source.get(KEYWORD))))
        if iso and type_ is Type.STRING and not is_named:
            described |= {"name": iso.name, "version": iso.version}
        return Schema(type_, **described, **parts)

    def _fields(self, node: Node, entered: tuple[Node, ...]) -> dict[str, Schema]:
        fields = {}
        for name, child in sorted(
            node["properties"].items(), key=lambda pair: str(pair[1].source.get("connect.index", "")).zfill(9)
        ):
            is_required = name in node.get("required", ()) or "connect.index" in child.source
            fields[name] = (
                self.read(child, entered) if is_required else self.read(child, entered).as_optional()
            )
        return fields
