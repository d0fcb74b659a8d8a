"""Looks up, registers and imports schemas."""

from collections.abc import Sequence

from msgspec import structs

from ottla.schemas.errors import Code, InvalidSchema, Refusal, shown
from ottla.schemas.schema import LATEST, NUMBER_MAX, Reference, SchemaDefinition, Version
from ottla.schemas.subjects.change import SubjectChange, check_writable
from ottla.schemas.subjects.compatibility import incompatibilities
from ottla.schemas.subjects.lookup import find_version, find_versions
from ottla.schemas.subjects.parser import Parser
from ottla.schemas.subjects.records import version_record
from ottla.schemas.subjects.state import State


class Registrar:
    """Implements the commands that parse schemas. Not thread-safe. Any method may raise Refusal."""

    def __init__(self, state: State) -> None:
        self._state = state
        self.parser = Parser(state)

    def look_up(
        self, subject: str, schema: SchemaDefinition, *, normalize: bool = False, with_deleted: bool = False
    ) -> Version:
        """Return the subject's version that matches this schema."""
        versions = find_versions(self._state, subject, with_deleted=with_deleted)
        normalize |= self._state.config(subject).normalizes
        if version := self._find_match(versions, self._to_stored_form(schema, normalize), normalize):
            return version
        raise Refusal(Code.SCHEMA_NOT_FOUND, "Schema not found")

    def check(
        self, subject: str, schema: SchemaDefinition, number: int | None = None, *, normalize: bool = False
    ) -> list[str]:
        """Return why the subject would reject a schema. With `number`, compare only with that version."""
        config = self._state.config(subject)
        versions = self._state.versions(subject)
        normalize |= config.normalizes
        schema = self._to_stored_form(schema, normalize)

        if number is not None and (versions or number != LATEST):
            versions = [find_version(self._state, subject, number)]
        elif self._find_match(versions, schema, normalize):
            return []
        return incompatibilities(self.parser, _inherit_metadata(schema, versions), versions, config)

    def register(
        self, subject: str, schema: SchemaDefinition, number: int = 0, *, normalize: bool = False
    ) -> SubjectChange[Version]:
        """Add a schema as the subject's next version, unless it is already registered there.

        If `number` isn't 0, it is the version number that the caller expects.
        """
        state = self._state
        config = self._state.config(subject)
        versions = self._state.versions(subject)
        normalize |= config.normalizes
        schema = self._to_stored_form(schema, normalize)

        if (existing := self._find_match(versions, schema, normalize)) and number in (0, existing.version):
            return SubjectChange(existing)

        check_writable(state, subject)
        if state.mode(subject) == "IMPORT":
            raise Refusal(Code.NOT_PERMITTED, f"Subject {subject} is not in read-write mode")
        if number not in (0, self._next_version(subject)):
            raise Refusal(Code.INVALID_SCHEMA, "Version is not one more than previous version")
        for reference in schema.references:
            if (target := state.version(reference.subject, reference.version)) is None or target.is_deleted:
                raise InvalidSchema(
                    f"version {reference.version} of its reference {shown(reference.subject)} is deleted."
                )

        if refusal := self.parser.parse(schema).refusal:
            raise InvalidSchema(refusal)

        schema = _inherit_metadata(schema, versions)
        if problems := incompatibilities(self.parser, schema, versions, config):
            raise Refusal(
                Code.INCOMPATIBLE,
                f'Schema being registered is incompatible with an earlier schema for subject "{subject}", '
                f"details: [{' '.join(problems)} The compatibility is {config.level}.]",
            )
        return self._add(subject, self._next_version(subject), schema, *self._ids_for(schema))

    def import_(
        self, subject: str, schema: SchemaDefinition, id_: int, number: int = 0, guid: str = ""
    ) -> SubjectChange[Version]:
        """Import a schema from another registry, keeping its id and skipping compatibility checks."""
        state = self._state
        schema = self._to_stored_form(schema, normalize=False)
        namesakes = state.versions_with_id(id_)
        is_same = self._all_have([*namesakes, *state.versions_with_id(guid)], schema)

        for namesake in namesakes if is_same else ():
            if namesake.subject == subject and number in (0, namesake.version) and not namesake.is_deleted:
                return SubjectChange(namesake)

        if state.mode(subject) != "IMPORT":
            raise Refusal(Code.NOT_PERMITTED, f"Subject {subject} is not in import mode")
        if not is_same:
            raise Refusal(Code.NOT_PERMITTED, f"Overwrite new schema with id {id_} is not permitted.")
        if (taken := state.version(subject, number)) is not None and taken.id != id_:
            raise Refusal(
                Code.NOT_PERMITTED, f"Version {number} of {subject} already exists, with the id {taken.id}."
            )

        guid = namesakes[0].guid if namesakes else guid or self._ids_for(schema)[1]
        return self._add(subject, number or self._next_version(subject), schema, id_, guid)

    def _add(
        self, subject: str, number: int, schema: SchemaDefinition, id_: int, guid: str
    ) -> SubjectChange[Version]:
        if max(id_, number) > NUMBER_MAX:
            raise Refusal(Code.NOT_PERMITTED, f"An id or a version can't be greater than {NUMBER_MAX}.")
        if namesakes := self._state.versions_with_id(id_):  # an id must always map to the same text
            schema = namesakes[0]

        fields = {name: getattr(schema, name) for name in SchemaDefinition.__struct_fields__}
        version = Version(**fields, subject=subject, version=number, id=id_, guid=guid)
        return SubjectChange(version, [version_record(version)])

    def _ids_for(self, schema: SchemaDefinition) -> tuple[int, str]:
        """Return an id and a GUID for the schema.

        If any subject already has the schema, its existing id and GUID are returned. Otherwise, both are new.
        """
        guid = schema.guid_for(self.parser.parse(schema).identity)
        while known := self._state.versions_with_id(guid):
            # MD5 can collide, and another registry may have assigned one id to several different schemas.
            if self._all_have(self._state.versions_with_id(known[0].id), schema):
                return known[0].id, guid
            guid = schema.guid_for(guid)
        return self._state.last_id + 1, guid

    def _all_have(self, versions: Sequence[Version], schema: SchemaDefinition) -> bool:
        distinct = {version.guid: version for version in versions}.values()
        return all(self._find_match([version], schema, normalize=False) for version in distinct)

    def _next_version(self, subject: str) -> int:
        return 1 + max(
            (version.version for version in self._state.versions(subject, with_deleted=True)), default=0
        )

    def _to_stored_form(self, schema: SchemaDefinition, normalize: bool) -> SchemaDefinition:
        """Return a schema in the form in which it would be stored."""
        references = [self._pin_version(reference) for reference in schema.references]
        parsed = self.parser.parse(structs.replace(schema, references=tuple(references)))
        return SchemaDefinition(
            kind=schema.kind,
            text=parsed.normalized_text if normalize else parsed.text,
            references=tuple(references),
            metadata=schema.metadata,
            rule_set=schema.rule_set,
        )

    def _pin_version(self, reference: Reference) -> Reference:
        versions = self._state.versions(reference.subject) if reference.version == LATEST else []
        return structs.replace(reference, version=versions[-1].version) if versions else reference

    def _find_match(
        self, versions: Sequence[Version], schema: SchemaDefinition, normalize: bool
    ) -> Version | None:
        """Return the newest of `versions` that matches this schema, preferring ones that aren't deleted.

        Metadata and rules are only compared if `schema` specifies them.
        """
        parsed = self.parser.parse(schema)
        candidates = [
            version
            for version in sorted(versions, key=lambda version: (version.is_deleted, -version.version))
            if sorted(version.references) == sorted(schema.references)
            and (schema.metadata is None or schema.metadata == (version.metadata or {}))
            and (schema.rule_set is None or schema.rule_set == (version.rule_set or {}))
        ]

        for candidate in candidates:
            if (candidate.kind, candidate.text) == (schema.kind, schema.text):
                return candidate
        return next(
            (version for version in candidates if self.parser.is_same(version, parsed, normalize=normalize)),
            None,
        )


def _inherit_metadata(schema: SchemaDefinition, versions: Sequence[Version]) -> SchemaDefinition:
    """Fill in the schema's missing metadata and rules from the latest version."""
    latest = versions[-1] if versions else schema
    metadata = latest.metadata if schema.metadata is None else schema.metadata
    rule_set = latest.rule_set if schema.rule_set is None else schema.rule_set
    return structs.replace(schema, metadata=metadata or None, rule_set=rule_set or None)
