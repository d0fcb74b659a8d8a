"""Converts data in any registered schema to and from JSON, for user-facing tools."""

import json
import re
from contextlib import suppress
from decimal import Decimal
from typing import Any, Final

from google.protobuf import json_format
from google.protobuf.message import DecodeError, EncodeError
from google.protobuf.message_factory import GetMessageClass
from google.protobuf.unknown_fields import UnknownFieldSet
from msgspec import Raw
from msgspec.json import encode

from ottla.client.schemas.avro_logical import encode_decimal, encode_temporal, is_decimal, is_time
from ottla.client.schemas.avro_plain import label_of, plain_avro
from ottla.client.schemas.json_validation import first_error
from ottla.client.schemas.message_indexes import message_at, possible_messages, read_indexes
from ottla.client.schemas.schema import ResolvedSchema, parsed
from ottla.client.serdes.invalid_data import InvalidData
from ottla.schemas.avro.types import Type
from ottla.schemas.avro.values import is_scalar_of
from ottla.schemas.json_text import describe_depth

_JSON_TYPES: Final = {
    "null": "null",
    "boolean": "boolean",
    "array": "array",
    "record": "object",
    "map": "object",
    "int": "integer",
    "long": "integer",
    "float": "number",
    "double": "number",
}
"""The JSON type for each kind of Avro type. All other kinds are written as strings."""


class BrokenRule(InvalidData):
    """A value breaks a rule in its schema. The attributes let a tool explain which one.

    Attributes:
        field: The path to the offending field, such as `beds[0].room`. It is empty for the whole value.
            It only contains names that the schema declares, because other names could be private data.
        rule: The JSON Schema keyword for the rule, even if the schema is Avro. None for the schema `false`.
        limit: The keyword's argument. For `type`, this is always a list. For `additionalProperties`, it
            lists the value's undeclared fields, which could be private data.
    """

    def __init__(self, message: str, field: str = "", rule: str | None = None, limit: Any = None) -> None:
        super().__init__(message)
        self.field = field
        self.rule = rule
        self.limit = limit


def to_json(schema: ResolvedSchema, content: bytes) -> str:
    """Return the payload that follows the schema id as one line of JSON. Raises ValueError."""
    try:
        match schema.kind:
            case "AVRO":
                tree = plain_avro(schema).decode(content)
            case "PROTOBUF":
                message = read_message(schema, content)
                tree = json_format.MessageToDict(message, descriptor_pool=message.DESCRIPTOR.file.pool)
            case _:  # keep numbers exactly as they were written
                return encode(json.loads(content, parse_float=Raw, parse_constant=Raw)).decode()
    except (json.JSONDecodeError, UnicodeError, json_format.Error, TypeError, RecursionError):
        raise InvalidData(f"it can't be read as {schema.kind}") from None

    return json.dumps(
        tree, separators=(",", ":"), ensure_ascii=False, default=lambda data: data.decode("latin-1")
    )


def from_json(schema: ResolvedSchema, text: bytes, *, is_readable: bool = False) -> bytes:
    """Encode JSON according to a schema, without the schema id prefix.

    For Protobuf, the file's first message type is used. Raises ValueError.

    With `is_readable`, Avro decimals are given as numbers, and dates and times may be strings. Avro's own
    JSON encoding uses bytes and integers for these types.
    """
    try:
        if schema.kind == "AVRO":
            tree = json.loads(text, parse_float=Decimal if is_readable else float)
            return plain_avro(schema).encode(_avro_datum(tree, parsed(schema).model, "$", is_readable))

        if schema.kind == "JSON":
            check_json(schema, json.loads(text, parse_constant=_reject_constant))
            return text.strip()

        file = parsed(schema).model.descriptor
        message = json_format.ParseDict(
            json.loads(text), GetMessageClass(message_at(file, [0]))(), descriptor_pool=file.pool
        )
        return b"\0" + bytes(message.SerializeToString(deterministic=True))
    except BrokenRule:  # also a TypeError, which the next clause would catch
        raise
    except RecursionError:
        raise InvalidData(f"it {describe_depth(text)}") from None
    except (
        json.JSONDecodeError,
        UnicodeError,
        json_format.Error,
        EncodeError,
        ArithmeticError,
        TypeError,
    ) as error:
        raise InvalidData(str(error).partition("\n")[0]) from None


def read_message(schema: ResolvedSchema, content: bytes) -> Any:
    """Parse the Protobuf message that follows the schema id. Raises ValueError."""
    path, size = read_indexes(content)
    candidates = possible_messages(parsed(schema).model.descriptor, path)

    messages = []
    for descriptor in candidates:
        with suppress(DecodeError):
            messages.append(GetMessageClass(descriptor).FromString(content[size:]))

    if len(candidates) > 1:
        messages = [message for message in messages if not UnknownFieldSet(message)]
    if len(messages) > 1:
        names = " or ".join(message.DESCRIPTOR.full_name for message in messages)
        raise InvalidData(
            f"it could be {names}, because clients number the messages next to a map field differently. "
            "Declare these messages at the top level of their file"
        )

    if not messages:
        raise InvalidData(
            "it is not valid Protobuf for its schema" if candidates else "its message indexes are invalid"
        )
    return messages[0]


def check_json(schema: ResolvedSchema, tree: Any) -> None:
    """Raise ValueError if a value violates a JSON Schema. The message never quotes the value."""
    if (error := first_error(schema, tree)) is not None:
        message = f"it violates the rule #/{'/'.join(map(str, error.absolute_schema_path))} in its schema"
        raise BrokenRule(message, *_json_rule(error))


def _json_rule(error: Any) -> tuple[str, str | None, Any]:
    """Return the field, rule and limit for a `BrokenRule`."""
    declared = set(error.absolute_schema_path)
    field = "".join(
        f"[{step}]" if isinstance(step, int) else f".{step if step in declared else '*'}"
        for step in error.absolute_path
    ).removeprefix(".")
    limit = error.validator_value

    match error.validator:
        case "type":
            return field, "type", limit if isinstance(limit, list) else [limit]
        case "required":
            missing = next(name for name in limit if name not in error.instance)
            return f"{field}.{missing}".removeprefix("."), "required", None
        case "additionalProperties":
            patterns = error.schema.get("patternProperties", ())
            names = [name for name in error.instance if name not in error.schema.get("properties", ())]
            limit = [name for name in names if not any(re.search(pattern, name) for pattern in patterns)]
        case "anyOf" | "oneOf" if error.context:
            # An optional field is a choice between types. Explain the alternative that has the value's type.
            first_errors = {
                tuple(option.relative_schema_path)[:1]: option for option in reversed(error.context)
            }
            options = [_json_rule(option) for option in reversed(first_errors.values())]
            fitting = [option for option in options if option[:2] != (field, "type")]
            if not fitting:
                return field, "type", [name for *_, names in options for name in names]
            if len(fitting) == 1:
                return fitting[0]
    return field, error.validator, limit


def _reject_constant(name: str) -> None:
    raise InvalidData(f"JSON does not support {name}")


def _avro_datum(tree: Any, type_: Type, path: str, is_readable: bool) -> Any:
    """Validate and convert a value in Avro's JSON encoding. A union value may omit its type label."""
    match type_.kind, tree:
        case "union", _:
            return _branch_datum(tree, type_, path, is_readable)
        case "record", dict() if tree.keys() <= type_.fields.keys():
            return {
                name: _avro_datum(
                    tree.get(name, field.attributes.get("default")),
                    field.type,
                    f"{path}.{name}",
                    is_readable and name in tree,  # defaults always use Avro's JSON encoding
                )
                for name, field in type_.fields.items()
            }
        case "array", list():
            return [_avro_datum(item, type_.inner[0], f"{path}[]", is_readable) for item in tree]
        case "map", dict():
            return {
                key: _avro_datum(item, type_.inner[0], f"{path}[]", is_readable) for key, item in tree.items()
            }

    if is_readable and is_decimal(type_):
        return encode_decimal(tree, type_, path)
    if is_readable and is_time(type_) and isinstance(tree, str):
        return encode_temporal(tree, type_, path)

    if not is_scalar_of(float(tree) if isinstance(tree, Decimal) else tree, type_):
        fields = f" with the fields {', '.join(type_.fields)}" * bool(type_.fields)
        message = f"Expected `{label_of(type_)}`{fields} - at `{path}`"
        raise BrokenRule(message, _field_at(path), *_avro_rule(tree, [type_]))
    if type_.kind in ("float", "double"):
        return float(tree)
    return tree.encode("latin-1") if type_.kind in ("bytes", "fixed") else tree


def _branch_datum(tree: Any, union: Type, path: str, is_readable: bool) -> Any:
    branches = {label_of(branch): branch for branch in union.inner}
    if isinstance(tree, dict) and len(tree) == 1 and tree.keys() <= branches.keys():
        [(label, tree)] = tree.items()
        branches = {label: branches[label]}

    message = f"Expected `{union}` - at `{path}`"
    failure: InvalidData = BrokenRule(message, _field_at(path), *_avro_rule(tree, list(branches.values())))
    for label, branch in branches.items():
        try:
            datum = _avro_datum(tree, branch, path, is_readable)
        except InvalidData as error:
            failure = error if branch.fields or is_decimal(branch) or is_time(branch) else failure
        else:
            return None if branch.kind == "null" else {label: datum}
    raise failure


def _field_at(path: str) -> str:
    return path.removeprefix("$").removeprefix(".")


def _avro_rule(tree: Any, types: list[Type]) -> tuple[str, Any]:
    """Return the rule and limit for a `BrokenRule`, given a value that matches none of these types."""
    for type_ in types:
        match type_.kind, tree:
            case "enum", str():
                return "enum", type_.attributes["symbols"]
            case "record", dict():
                return "additionalProperties", [name for name in tree if name not in type_.fields]
            case "int" | "long", int() if not isinstance(tree, bool):
                bound = 2 ** (31 if type_.kind == "int" else 63)
                return ("minimum", -bound) if tree < 0 else ("maximum", bound - 1)
    return "type", [_JSON_TYPES.get(type_.kind, "string") for type_ in types]
