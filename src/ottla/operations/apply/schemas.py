"""Plans and exports schema registry subjects."""

import re
from asyncio import to_thread
from collections.abc import Iterator, Mapping
from difflib import unified_diff
from functools import partial
from graphlib import CycleError, TopologicalSorter
from http import HTTPStatus
from pathlib import Path
from typing import Any
from urllib.parse import quote

from ottla.client.schemas.local_check import find_incompatibilities
from ottla.client.schemas.references import with_references
from ottla.client.schemas.rest_client import RegistryClient, SchemaResponse, subject_path
from ottla.client.schemas.schema import KINDS_BY_SUFFIX, ResolvedSchema, format_schema_lines, parsed
from ottla.client.serdes.serde import RegistryError
from ottla.operations.apply.change import ApplyRefused, PlannedChange, difference, resource_error_context
from ottla.operations.apply.declarations import SchemaDeclaration
from ottla.operations.apply.files import read_text
from ottla.overview.topic_names import is_internal_state_topic
from ottla.protocol.authorization import Operation
from ottla.schemas.errors import Code, Refusal
from ottla.schemas.schema import LATEST, Reference, SchemaDefinition


def export_schemas(registry: RegistryClient) -> tuple[dict[str, SchemaDeclaration], dict[str, str]]:
    """Return a declaration for each subject's latest version, and the schema files keyed by path."""
    suffixes = {kind: suffix for suffix, kind in KINDS_BY_SUFFIX.items()}
    latest = {subject: registry.version(subject, LATEST) for subject in _subjects(registry)}

    declared = {}
    files = {}
    for subject, response in latest.items():
        path = f"schemas/{quote(subject, safe='')}{suffixes[response.kind or 'AVRO']}"
        files[path] = "\n".join(format_schema_lines(response.kind, response.text)) + "\n"
        references = {
            used.name: used.subject
            if used.version == latest.get(used.subject, SchemaResponse()).version
            else f"{used.subject}:{used.version}"
            for used in response.references or ()
        }

        rules = _own_rules(registry, subject)
        declared[subject] = SchemaDeclaration(
            path,
            compatibility=rules.get("compatibilityLevel"),
            policy=rules.get("compatibilityPolicy"),
            references=references,
        )

    return declared, files


class SchemaPlanner:
    """Plans changes to subjects, registering each schema after the ones that it references."""

    def __init__(self, registry: RegistryClient, wanted: Mapping[str, SchemaDeclaration]) -> None:
        self._registry = registry
        self._wanted = wanted
        self._schemas: dict[str, ResolvedSchema] = {}
        self._versions: dict[str, tuple[str, int]] = {}
        """The subject and version for each schema in `_schemas` that is already registered."""

    def plan(self) -> Iterator[PlannedChange]:
        subjects = self._registry.call("GET", "/subjects", list[str])
        graph = {subject: schema.references.values() for subject, schema in self._wanted.items()}
        with resource_error_context("schemas", CycleError):
            order = list(TopologicalSorter(graph).static_order())

        for name in order:
            with resource_error_context(f"schema {name}", RegistryError, Refusal, ValueError):
                if name in self._wanted:
                    yield from self._plan_subject(name, exists=name in subjects)
                else:
                    self._load_reference(name)

        used = {subject for subject, _ in self._versions.values()}
        extra = [subject for subject in _subjects(self._registry) if subject not in {*used, *self._wanted}]
        # A subject can't be deleted while another subject references it. The referencing schema usually has
        # the higher id, so delete the highest ids first.
        for subject in sorted(extra, key=lambda subject: -self._registry.version(subject, LATEST).id):
            yield PlannedChange(
                "delete",
                f"schema {subject}",
                partial(to_thread, self._registry.call, "DELETE", subject_path(subject)),
                refusal=self._refusal(Operation.DELETE, subject),
            )

    def _refusal(self, operation: Operation, subject: str) -> str | None:
        """Return an error message if the registry reports that the user lacks the permission."""
        path = subject_path(subject, "ottla/missing-permissions")
        try:
            refusals: dict[str, str] = self._registry.call("GET", path, dict[str, str])
        except RegistryError as error:
            if error.is_temporary:
                raise
            return None  # only Ottla's registry supports this endpoint
        return refusals.get(operation.name)

    def _load_reference(self, name: str) -> None:
        pinned = re.fullmatch(r"(.+):(\d+)", name)
        subject, version = (pinned[1], int(pinned[2])) if pinned else (name, LATEST)
        response = self._registry.version(subject, version)
        self._schemas[name] = with_references(response, self._registry.version)
        self._versions[name] = subject, response.version

    def _plan_subject(self, subject: str, *, exists: bool) -> Iterator[PlannedChange]:
        declared = self._wanted[subject]
        path = Path(declared.file)
        if path.suffix.lower() not in KINDS_BY_SUFFIX:
            raise ApplyRefused("The file must end with .avsc for Avro, .json for JSON Schema, or .proto.")

        references = tuple((name, self._schemas[used]) for name, used in declared.references.items())
        schema = self._schemas[subject] = ResolvedSchema(
            KINDS_BY_SUFFIX[path.suffix.lower()], read_text(path), references
        )
        parsed(schema)

        declared_rules = {
            "compatibilityLevel": declared.compatibility,
            "compatibilityPolicy": declared.policy,
        }
        rules = {key: value for key, value in declared_rules.items() if value}
        old_rules = _own_rules(self._registry, subject)
        if details := difference(old_rules, old_rules | rules):
            body = {key.removesuffix("Level"): value for key, value in rules.items()}
            write = partial(to_thread, self._registry.call, "PUT", subject_path(subject, "config"), body=body)
            refusal = self._refusal(Operation.ALTER_CONFIGS, subject)
            yield PlannedChange(
                "change", f"compatibility of {subject}", write, details=details, refusal=refusal
            )

        if exists and self._look_up(subject):
            return
        if problems := find_incompatibilities(self._registry, subject, schema, rules):
            raise ApplyRefused("\n  ".join(["It is not compatible:", *problems]))

        details = [f"+ {path}"]
        if exists:
            old = self._registry.version(subject, LATEST)
            lines = unified_diff(
                format_schema_lines(old.kind, old.text), format_schema_lines(schema.kind, schema.text), n=0
            )
            details = [line for line in list(lines)[2:] if line[0] != "@"] or [
                "+ new versions of its references"
            ]

        yield PlannedChange(
            "change" if exists else "create",
            f"schema {subject}",
            partial(to_thread, self._register, subject),
            details=details,
            refusal=self._refusal(Operation.WRITE, subject),
        )

    def _look_up(self, subject: str) -> bool:
        """Return whether the declared schema is already registered under its subject."""
        if self._versions.keys() >= set(self._wanted[subject].references.values()):
            try:
                response = self._registry.look_up(subject, self._definition(subject), normalize=False)
                self._versions[subject] = subject, response.version
            except RegistryError as error:
                if error.error_code != Code.SCHEMA_NOT_FOUND:
                    raise
        return subject in self._versions

    def _register(self, subject: str) -> None:
        self._registry.register(subject, self._definition(subject), normalize=False)
        self._look_up(subject)

    def _definition(self, subject: str) -> SchemaDefinition:
        schema = self._schemas[subject]
        references = (
            Reference(name, *self._versions[used]) for name, used in self._wanted[subject].references.items()
        )
        return SchemaDefinition(kind=schema.kind, text=schema.text, references=tuple(references))


def _subjects(registry: RegistryClient) -> list[str]:
    subjects = registry.call("GET", "/subjects", list[str])
    return [
        name for name in sorted(subjects) if not is_internal_state_topic(re.sub("-(key|value)$", "", name))
    ]


def _own_rules(registry: RegistryClient, subject: str) -> dict[str, Any]:
    try:
        return dict(registry.call("GET", subject_path(subject, "config"), dict))
    except RegistryError as error:
        if (error.error_code or 0) // 100 != HTTPStatus.NOT_FOUND:
            raise
        return {}
