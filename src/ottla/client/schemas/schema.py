"""A schema together with the schemas that it refers to."""

import json
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Final, NamedTuple

from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.serde import RegistryError
from ottla.schemas.errors import InvalidSchema, Refusal
from ottla.schemas.formats import parse
from ottla.schemas.parsed import Kind, Parsed

KINDS_BY_SUFFIX: Final[dict[str, Kind]] = {".avsc": "AVRO", ".json": "JSON", ".proto": "PROTOBUF"}


@dataclass(frozen=True)
class ResolvedSchema:
    """A schema with all of its references resolved, which is the form that serdes need."""

    kind: Kind
    text: str
    references: "tuple[tuple[str, ResolvedSchema], ...]" = field(default=(), hash=False)
    """The referenced schemas, as (name, schema) pairs. Each name is also the subject that its schema is
    registered under."""

    def dependencies(self) -> list[tuple[str, str]]:
        """Return the name and text of every direct and indirect reference, in dependency order."""
        texts: dict[str, str] = {}

        def add(schema: ResolvedSchema) -> None:
            for name, reference in schema.references:
                if name not in texts:
                    add(reference)
                    texts[name] = reference.text

        add(self)
        return list(texts.items())


@lru_cache(1_000)
def parsed(schema: ResolvedSchema) -> Parsed:
    """Parse a schema. Raises ValueError if it is invalid, and RegistryError if `protoc` can't run."""
    try:
        return parse(schema.kind, schema.text, schema.dependencies())
    except InvalidSchema as error:
        raise InvalidData(str(error)) from None
    except Refusal as error:
        raise RegistryError(str(error), is_temporary=True) from None


def format_schema_lines(kind: Kind | None, text: str) -> list[str]:
    """Split a schema into lines for display, pretty-printing it if it is JSON."""
    readable = text if kind == "PROTOBUF" else json.dumps(json.loads(text), indent=2, ensure_ascii=False)
    return readable.splitlines()


class SchemaId(NamedTuple):
    """The id by which a record refers to its schema."""

    number: int
    guid: str | None
    """The schema's GUID, or None if the registry is too old to have GUIDs."""
