"""Converts between JSON and data that uses a registered schema. Any of these calls may block."""

import errno
import json
import time
from collections.abc import Callable
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from ottla.client.serdes.serde import RegistryAccessError, RegistryError
from ottla.overview.text import Text

if TYPE_CHECKING:
    from ottla.client.schemas import SchemaRegistry
    from ottla.client.schemas.avro_plain import PlainAvro
    from ottla.client.schemas.schema import ResolvedSchema
    from ottla.schemas.avro.types import Type

_RETRY_S: Final = 5
_FAILURES_MAX: Final = 10_000
_NO_LISTENER: Final = (errno.ECONNREFUSED, errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT, errno.ENETUNREACH)
"""The errors caused by a closed port on localhost. On a machine without IPv6, the error for ::1 is reported
instead of the refused connection to 127.0.0.1."""
_UNKNOWN: Final = Text("The registry does not have its schema.")
_NO_RESPONSE: Final = Text("The schema registry is not responding.")
_REFUSED: Final = Text("The schema registry denied access to its schema.")
NO_REGISTRY: Final = Text("It seems to have a schema, but no schema registry is configured.")
REGISTRY_PROBLEMS: Final = (_NO_RESPONSE, _REFUSED)
"""Problems that are caused by the registry, rather than by the data."""


class NoSchema(Exception):
    """The schema needed to decode some data isn't available."""

    def __init__(self, text: Text) -> None:
        super().__init__(text)
        self.text = text

    @property
    def is_about_id(self) -> bool:
        """Whether the error depends on the schema id.

        In a masked topic, the bytes that look like an id could be hidden data.
        """
        return self.text is _UNKNOWN


class Schemas:
    """A registry client that caches failures briefly, so that an outage doesn't delay every record."""

    def __init__(
        self,
        registry: "SchemaRegistry | None",
        *,
        is_optional: bool = False,
        advise: Callable[[str], None] | None = None,
        on_missing: Callable[[], None] = lambda: None,
    ) -> None:
        """Wrap a registry client.

        Args:
            is_optional: Whether this is a default registry that the user didn't ask for explicitly.
            advise: Called with the settings to check when authentication or TLS fails.
            on_missing: Called when data needs a schema but `registry` is None.
        """
        self._advise = advise
        self._on_missing = on_missing
        self.registry = registry
        self._is_optional = is_optional
        self._failures: dict[int | str | None, tuple[float, Text]] = {}
        """The expiry time and reason for each cached failure, by schema id.

        An entry with the key None applies to every id.
        """

    def is_absent(self, error: RegistryError) -> bool:
        """Return whether an optional registry refused the connection, and should be treated as absent."""
        reason = getattr(error.__cause__, "reason", None)
        return self._is_optional and isinstance(reason, OSError) and reason.errno in _NO_LISTENER

    def find(self, id_: int | str) -> "ResolvedSchema":
        """Return the schema with this id.

        Raises NoSchema. The error doesn't include the id, because the id could be part of a masked value.
        """
        if self.registry is None:
            self._on_missing()
            raise NoSchema(NO_REGISTRY)
        if id_ in self.registry:
            return self.registry.find_blocking(id_)

        for key in (None, id_):
            if (failure := self._failures.get(key)) and failure[0] > _now_s():
                raise NoSchema(failure[1])

        try:
            return self.registry.find_blocking(id_)
        except ValueError:
            error = NoSchema(_UNKNOWN)
            key = id_
        except RegistryError as refusal:
            if self._advise and isinstance(refusal, RegistryAccessError):
                self._advise(refusal.advice)
            if refusal.error_code is None or refusal.is_temporary:
                error = NoSchema(NO_REGISTRY if self.is_absent(refusal) else _NO_RESPONSE)
                key = None
            else:
                error = NoSchema(_REFUSED)
                key = id_

        if len(self._failures) >= _FAILURES_MAX:
            self._failures.clear()
        self._failures[key] = _now_s() + _RETRY_S, error.text
        raise error


def _now_s() -> float:
    return time.monotonic()  # noqa: TID251  # blocking code is not simulated


def decode_tree(schema: "ResolvedSchema", content: bytes) -> Any:
    """Decode Avro or Protobuf into dictionaries and lists, omitting union branch names.

    Raises ValueError or RegistryError.
    """
    if schema.kind == "PROTOBUF":
        return _protobuf_tree(schema, content)
    if _needs_conversion(schema):
        return decode_avro_tree(schema, content, has_labels=False)
    return _avro(schema).decode(content)


def _protobuf_tree(schema: "ResolvedSchema", content: bytes) -> Any:
    """Decode a message, including the fields that have their default value.

    If those fields were omitted, the absence of a masked field would reveal that its value is 0.
    """
    from google.protobuf import json_format
    from google.protobuf.message import DecodeError

    from ottla.client.schemas.as_json import read_message

    message = read_message(schema, content)
    try:
        tree = json_format.MessageToDict(
            message,
            always_print_fields_with_no_presence=True,
            preserving_proto_field_name=True,
            descriptor_pool=message.DESCRIPTOR.file.pool,
        )
    except (json_format.Error, DecodeError, TypeError):
        raise ValueError("it can't be written as JSON") from None

    return _in_schema_order(tree, message.DESCRIPTOR)


def _in_schema_order(tree: Any, descriptor: Any) -> Any:
    """Order fields as in the schema, and all other names (in a map or an `Any`) alphabetically.

    `MessageToDict` puts default values last, so without this the order would vary between records.
    """
    if isinstance(tree, list):
        return [_in_schema_order(item, descriptor) for item in tree]
    if not isinstance(tree, dict):
        return tree

    types = _message_types(descriptor)
    if descriptor and descriptor.GetOptions().map_entry:
        types = dict.fromkeys(sorted(tree), types["value"])
    names = [*types, *sorted(tree.keys() - types)]
    return {name: _in_schema_order(tree[name], types.get(name)) for name in names if name in tree}


@lru_cache(1_000)
def _message_types(descriptor: Any) -> dict[str, Any]:
    """Return each field's message type descriptor, or None for a scalar field."""
    return {field.name: field.message_type for field in descriptor.fields} if descriptor else {}


def decode_avro_tree(schema: "ResolvedSchema", content: bytes, *, has_labels: bool) -> Any:
    """Decode Avro, with dates, times and decimals as strings. Raises ValueError or RegistryError."""
    from ottla.client.schemas.avro_logical import as_text, with_logical_types
    from ottla.client.schemas.avro_plain import plain_avro
    from ottla.client.schemas.schema import parsed

    return with_logical_types(
        plain_avro(schema).decode(content), parsed(schema).model, as_text, has_labels=has_labels
    )


@lru_cache(1_000)
def _needs_conversion(schema: "ResolvedSchema") -> bool:
    sources = [schema.text, *(text for _, text in schema.dependencies())]
    return any(mark in source for source in sources for mark in ('"logicalType"', '"float"', '"io.debezium.'))


@lru_cache(1_000)
def avro_type(schema: "ResolvedSchema") -> "Type | None":
    from ottla.client.schemas.schema import parsed

    return parsed(schema).model if schema.kind == "AVRO" else None


def is_decimal_at(root: "Type", names: list[str]) -> bool:
    """Return whether a field path can lead to a decimal in an Avro type."""
    if root.kind in ("union", "array"):
        return any(is_decimal_at(inner, names) for inner in root.inner)
    if not names:
        return root.attributes.get("logicalType") in ("decimal", "big-decimal")
    if root.kind == "map":
        return is_decimal_at(root.inner[0], names[1:])
    return names[0] in root.fields and is_decimal_at(root.fields[names[0]].type, names[1:])


def type_name(schema: "ResolvedSchema", content: bytes) -> str:
    """Return the name of the data's type in `schema`, or an empty string if the type has no name."""
    if schema.kind != "PROTOBUF":
        return _type_name(schema, ())
    from ottla.client.schemas.message_indexes import read_indexes

    return _type_name(schema, tuple(read_indexes(content)[0]))


@lru_cache(1_000)
def _type_name(schema: "ResolvedSchema", indexes: tuple[int, ...]) -> str:
    from ottla.client.schemas.message_indexes import message_at
    from ottla.client.schemas.schema import parsed

    if schema.kind != "JSON":
        model = parsed(schema).model
        return str(message_at(model.descriptor, list(indexes)).name if indexes else model.simple_name)
    match json.loads(schema.text):
        case {"title": str(title)}:
            return title
        case {"$ref": str(reference)}:
            return reference.rpartition("/")[2]
    return ""


@lru_cache(1_000)
def _avro(schema: "ResolvedSchema") -> "PlainAvro":
    from ottla.client.schemas.avro_plain import PlainAvro
    from ottla.client.schemas.schema import parsed

    return PlainAvro(parsed(schema).model, is_labelled=lambda union: False)
