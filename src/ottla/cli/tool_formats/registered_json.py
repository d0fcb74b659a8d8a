"""Confluent-compatible formatters and readers, which let the console tools handle records as JSON."""

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final, cast

from ottla.cli.clients.logins import has_login
from ottla.cli.java.exceptions import JavaException
from ottla.client.serdes.serde import RegistryError
from ottla.config.text_files import read_text_file
from ottla.schemas.parsed import Kind

if TYPE_CHECKING:
    from ottla.client.schemas.schema import ResolvedSchema

_CLASS: Final = re.compile(
    r"(?:io\.confluent\.kafka\.formatter\.(?:json\.|protobuf\.)?)?(Avro|JsonSchema|Protobuf)Message(\w+)"
)
_SERIALIZATION_EXCEPTION: Final = "org.apache.kafka.common.errors.SerializationException"


def kind_of(class_name: str, role: str) -> Kind | None:
    """Return the schema format that a class such as `AvroMessageFormatter` handles.

    Returns None unless the class has the given `role`, which is `Formatter` or `Reader`.
    """
    match = _CLASS.fullmatch(class_name)
    return cast("Kind", match[1].removesuffix("Schema").upper()) if match and match[2] == role else None


class RegisteredJson:
    """Converts between JSON and data that is serialized with a registered schema.

    Every method raises JavaException on failure.
    """

    def __init__(self, properties: Mapping[str, str]) -> None:
        # Imported lazily, because it needs optional packages.
        from ottla.client.schemas import SchemaRegistry, as_json

        default = {} if has_login(properties) else {"schema.registry.url": "http://localhost:8081"}
        self._properties = {**default, **properties}
        self._as_json = as_json
        with _as_failure("Invalid configuration"):
            self._registry = SchemaRegistry.from_properties(self._properties)
        self._writers: dict[str, tuple[bytes, ResolvedSchema]] = {}

    def decode(self, data: bytes) -> str:
        """Decode Avro, Protobuf or JSON Schema data to JSON."""
        from ottla.client.schemas.registered import split_writer_schema

        with _as_failure("Error deserializing a message"):
            return self._as_json.to_json(*split_writer_schema(self._registry, data))

    def prepare(self, kind: Kind, topic: str, part: str) -> None:
        """Look up or register the schema for `part`, which is `key` or `value`."""
        from ottla.client.schemas.schema import ResolvedSchema
        from ottla.client.serdes.schema_ids import id_prefix

        keys = self._properties
        subject = f"{topic}-{part}"
        with _as_failure(f"Error with the schema of the {part}"):
            if f"{part}.schema.id" in keys:
                schema = self._registry.find_to_write(number := int(keys[f"{part}.schema.id"]))
            elif text := keys.get(f"{part}.schema") or _read(keys.get(f"{part}.schema.file")):
                number = self._registry.register_blocking(
                    subject, schema := ResolvedSchema(kind, text)
                ).number
            else:
                (number, _), schema = self._registry.latest_blocking(subject)
        self._writers[part] = id_prefix(number), schema

    def encode(self, part: str, text: bytes | None) -> bytes | None:
        """Encode JSON with the key's or value's schema. Without a schema, return `text` unchanged."""
        if text is None or part not in self._writers:
            return text
        prefix, schema = self._writers[part]
        with _as_failure(f"Error serializing the {part}"):
            return prefix + self._as_json.from_json(schema, text)


def _read(path: str | None) -> str | None:
    return None if path is None else read_text_file(path)


@contextmanager
def _as_failure(what: str) -> Iterator[None]:
    try:
        yield
    except (RegistryError, ValueError, OSError) as error:
        raise JavaException(f"{what}: {error}", _SERIALIZATION_EXCEPTION) from None
