"""Wraps a registry request, and parses the parameters and bodies that many endpoints share."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, TypeVar
from uuid import UUID

from msgspec import Struct, ValidationError, convert, field, to_builtins
from msgspec.structs import replace

from ottla.protocol.authorization import Operation
from ottla.registry import permissions
from ottla.registry.config import RegistryConfig
from ottla.registry.store import Store
from ottla.schemas.errors import Code, InvalidSchema, Refusal
from ottla.schemas.json_text import read_json
from ottla.schemas.parsed import Kind
from ottla.schemas.schema import Reference, SchemaDefinition, Version
from ottla.schemas.subjects.lookup import parse_subject_name, parse_version_number
from ottla.schemas.subjects.registering import Registrar
from ottla.web.errors import HttpError
from ottla.web.messages import Request

Item = TypeVar("Item")


class SchemaBody(Struct):
    """A schema in a request body. A field that is null, or a number below 1, counts as unset."""

    schema: str
    kind: Kind | None = field(name="schemaType", default=None)
    references: tuple[Reference, ...] | None = None
    metadata: dict[str, Any] | None = None
    rule_set: dict[str, Any] | None = field(name="ruleSet", default=None)
    id: int | None = None
    guid: UUID | None = None
    version: int | None = None

    def to_schema(self) -> SchemaDefinition:
        extras: dict[str, Any] = {"metadata": self.metadata, "rule_set": self.rule_set}
        return SchemaDefinition(
            kind=self.kind or "AVRO", text=self.schema, references=self.references or (), **extras
        )


@dataclass(frozen=True)
class Call:
    """A single request to the registry. Any method may raise Refusal or HttpError."""

    request: Request
    store: Store
    registrar: Registrar
    config: RegistryConfig

    async def subject(self, operation: Operation = Operation.DESCRIBE) -> str:
        """Return the subject in the path, after authorizing `operation` on it."""
        name = parse_subject_name(self.request.parts["subject"])
        await permissions.require(self.request.user, operation, name)
        return name

    async def subject_or_all(self, operation: Operation = Operation.DESCRIBE) -> str | None:
        """Like `subject`, but the path may omit the subject to mean all subjects."""
        if self.request.parts.get("subject", "").removeprefix(":.:") not in ("", "__GLOBAL"):
            return await self.subject(operation)
        await permissions.require(self.request.user, operation, None)
        return None

    async def visible(self, versions: Sequence[Version]) -> list[Version]:
        """Return the versions that the user may read."""
        subjects = await permissions.visible(self.request.user, (version.subject for version in versions))
        return [version for version in versions if version.subject in subjects]

    @property
    def version(self) -> int:
        return parse_version_number(self.request.parts["version"])

    def flag(self, name: str) -> bool:
        return self.request.parameter(name).lower() == "true"

    def page(self, items: Sequence[Item]) -> Sequence[Item]:
        """Apply the `offset` and `limit` query parameters."""
        try:
            offset, limit = (int(self.request.parameter(name) or 0) for name in ("offset", "limit"))
        except ValueError:
            raise HttpError(400, "The parameters offset and limit must be numbers.") from None
        return items[max(offset, 0) :][: limit if limit > 0 else None]

    def json_object(self) -> dict[str, Any]:
        if not isinstance(body := self.request.json(), dict):
            raise HttpError(422, "The body must be a JSON object.")
        return body

    async def schema_body(self) -> SchemaBody:
        """Return the schema in the body.

        The user must be allowed to read the referenced schemas, because error messages can quote them.
        """
        fields = self.json_object()
        if not fields.get("schema"):
            raise Refusal(Code.INVALID_SCHEMA, "Empty schema")

        read_json(self.request.body.decode(errors="replace"))  # enforces the nesting limit on metadata
        try:
            body = convert(fields, SchemaBody, strict=False)
        except ValidationError as error:
            advice = " Send the schema as a string, with its quotes escaped." * ("$.schema`" in str(error))
            raise InvalidSchema(f"{error}.{advice}") from None

        body.references = tuple(
            replace(reference, subject=reference.subject.removeprefix(":.:"))
            for reference in body.references or ()
        )
        subjects = {reference.subject for reference in body.references}
        for hidden in subjects - await permissions.visible(self.request.user, subjects):
            await permissions.require(self.request.user, Operation.DESCRIBE, hidden)
        return body

    async def shown(self, version: Version, *, with_place: bool = True) -> dict[str, Any]:
        """Return a version as JSON. With `format=serialized`, Protobuf schemas are base64 descriptors."""
        shown: dict[str, Any] = to_builtins(version)
        if version.kind == "PROTOBUF" and self.request.parameter("format") == "serialized":
            shown["schema"] = await self.store.serialized(version)

        if with_place:
            return shown
        return {k: v for k, v in shown.items() if k not in ("subject", "version", "deleted")}
