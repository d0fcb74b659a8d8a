"""Schemas as a registry exchanges and stores them, using the field names from Confluent's JSON."""

from hashlib import md5
from typing import Any, Final
from uuid import UUID

from msgspec import Struct, field

from ottla.schemas.json_text import write_json
from ottla.schemas.parsed import Kind

LATEST: Final = -1
"""The version number that stands for the latest version."""
NUMBER_MAX: Final = 2**31 - 1
"""The highest allowed schema id or version number."""


class Reference(Struct, frozen=True, order=True):
    """A reference to another schema that a schema depends on."""

    name: str
    """A type's full name in Avro, a `$ref` in JSON Schema, or an imported file in Protobuf."""
    subject: str
    version: int


class SchemaDefinition(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A schema's text, together with its format, references, metadata and rules."""

    kind: Kind = field(name="schemaType", default="AVRO")
    references: tuple[Reference, ...] = ()
    metadata: dict[str, Any] | None = None
    rule_set: dict[str, Any] | None = field(name="ruleSet", default=None)
    """Rules for clients to apply. The registry only stores them."""
    text: str = field(name="schema")

    def guid_for(self, identity: str) -> str:
        """Return the globally unique id of this schema, given the `Parsed.identity` of its text."""
        digest = md5(identity.encode(errors="replace"), usedforsecurity=False)
        for reference in self.references:
            digest.update(
                (reference.name + reference.subject).encode() + (reference.version % 2**32).to_bytes(4)
            )
        for extra in filter(None, (self.metadata, self.rule_set)):
            digest.update(write_json(extra, is_sorted=True).encode())
        return str(UUID(bytes=digest.digest()))

    def property_of(self, key: str) -> Any:
        """Return a metadata property, or None if it isn't set."""
        properties = (self.metadata or {}).get("properties")
        return properties.get(key) if isinstance(properties, dict) else None


class Version(SchemaDefinition, frozen=True, kw_only=True, omit_defaults=True):
    """A schema that is registered as one version of a subject."""

    subject: str
    version: int
    id: int
    guid: str = ""
    is_deleted: bool = field(name="deleted", default=False)
    """Whether the version is soft-deleted, in which case it can still be found by its id."""
