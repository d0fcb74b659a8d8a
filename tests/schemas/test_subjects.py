"""Tests for schema registry commands and the state that their records produce."""

import json
from collections.abc import Callable
from typing import Any, TypeVar

import pytest

from ottla.schemas.errors import Code, Refusal
from ottla.schemas.schema import LATEST, Reference, SchemaDefinition, Version
from ottla.schemas.subjects.change import SubjectChange
from ottla.schemas.subjects.configuring import delete_mode, set_config, set_mode
from ottla.schemas.subjects.deleting import delete_subject, delete_version
from ottla.schemas.subjects.records import Record
from ottla.schemas.subjects.registering import Registrar
from ottla.schemas.subjects.state import State, UnknownRecord
from tests.schemas.test_avro import record

Result = TypeVar("Result")


class Registry:
    def __init__(self) -> None:
        self.state, self.log = State(), list[Record]()
        self.registrar = Registrar(self.state)

    def commit(self, change: SubjectChange[Result]) -> Result:
        for each in change.records:
            self.state.apply(each)
            self.log.append(each)
        return change.result

    def register(self, subject: str, schema: Any, **more: Any) -> Version:
        return self.commit(
            self.registrar.register(subject, SchemaDefinition(text=json.dumps(schema), **more))
        )

    def delete(self, subject: str) -> None:
        for is_permanent in (False, True):
            self.commit(delete_subject(self.state, subject, is_permanent=is_permanent))

    def after_compaction(self) -> "Registry":
        copy, last = Registry(), {each.key: at for at, each in enumerate(self.log)}
        copy.commit(
            SubjectChange(
                None, [e for at, e in enumerate(self.log) if last[e.key] == at and e.value is not None]
            )
        )
        return copy


def code_of(call: Callable[[], object]) -> Code | None:
    try:
        call()
    except Refusal as refusal:
        return refusal.code
    return None


@pytest.fixture
def registry() -> Registry:
    return Registry()


def test_a_schema_has_one_global_id_and_one_version_per_subject(registry: Registry) -> None:
    found = [
        registry.register(*each)
        for each in (("a", "int"), ("a", "long"), ("b", "long"), ("a", {"type": "int"}))
    ]
    assert [(each.id, each.version) for each in found] == [(1, 1), (2, 2), (2, 1), (1, 1)]


@pytest.mark.parametrize(
    ("level", "accepted"),
    [
        ("NONE", "required string removed"),
        ("BACKWARD", "required removed"),
        ("BACKWARD_TRANSITIVE", "removed"),
        ("FORWARD", "required removed"),
        ("FORWARD_TRANSITIVE", "required"),
        ("FULL", "required removed"),
        ("FULL_TRANSITIVE", ""),
    ],
)
def test_each_compatibility_level_accepts_the_expected_changes(level: str, accepted: str) -> None:
    default = ("int", {"default": 0})
    changes = {
        "required": record(a=default, b="int"),
        "string": record(a="string"),
        "removed": record(b=default),
    }

    def is_accepted(schema: Any) -> bool:
        registry = Registry()
        registry.register("s", record(a="int"))
        registry.register("s", record(a=default, b=default))
        registry.commit(set_config(registry.state, "s", {"compatibility": level}))
        return code_of(lambda: registry.register("s", schema)) is None

    assert [name for name, schema in changes.items() if is_accepted(schema)] == accepted.split()


def test_a_rejection_reports_the_field_the_rule_and_a_safe_change(registry: Registry) -> None:
    registry.register("s", record(a="int"))
    with pytest.raises(
        Refusal, match=r"`R.b` breaks READER_FIELD_MISSING_DEFAULT_VALUE: version 1 .* a default"
    ):
        registry.register("s", record(a="int", b="int"))


def test_the_id_of_a_deleted_schema_is_never_reused(registry: Registry) -> None:
    registry.register("s", "int")
    registry.delete("s")
    assert registry.after_compaction().register("s", "string").id == 2


def test_reregistering_a_soft_deleted_schema_keeps_its_id_and_adds_a_version(registry: Registry) -> None:
    registry.register("s", "int")
    registry.commit(delete_version(registry.state, "s", LATEST, is_permanent=False))
    again = registry.after_compaction().register("s", "int")
    assert (again.id, again.version) == (1, 2)


def test_a_schema_is_kept_while_even_a_soft_deleted_schema_references_it(registry: Registry) -> None:
    registry.register("bed", record("Bed"))
    registry.register("s", record(bed="Bed"), references=(Reference("Bed", "bed", LATEST),))
    assert code_of(lambda: registry.delete("bed")) is Code.REFERENCE_EXISTS
    registry.commit(delete_subject(registry.state, "s", is_permanent=False))
    assert code_of(lambda: registry.delete("bed")) is Code.REFERENCE_EXISTS
    assert registry.state.version("bed", 1) is not None


def test_an_import_keeps_ids_and_overwrites_nothing(registry: Registry) -> None:
    def import_(text: str, id_: int, number: int) -> Code | None:
        return code_of(
            lambda: registry.commit(registry.registrar.import_("s", SchemaDefinition(text=text), id_, number))
        )

    assert import_('"int"', 70, 3) is Code.NOT_PERMITTED
    registry.commit(set_mode(registry.state, "s", "IMPORT", is_forced=False))
    results = [
        import_('"int"', 70, 3),
        import_('"int"', 70, 3),
        import_('"long"', 70, 4),
        import_('"long"', 71, 3),
    ]
    assert results == [None, None, Code.NOT_PERMITTED, Code.NOT_PERMITTED]
    assert registry.register("other", "string").id == 71


def test_a_read_only_subject_still_returns_existing_schema_ids(registry: Registry) -> None:
    registry.register("s", "int")
    registry.commit(set_mode(registry.state, None, "readonly", is_forced=False))
    assert registry.register("s", "int").id == 1
    assert code_of(lambda: registry.register("s", "long")) is Code.NOT_PERMITTED


def test_a_new_version_inherits_the_previous_metadata(registry: Registry) -> None:
    registry.register("s", "int", metadata={"properties": {"owner": "lab"}})
    assert registry.register("s", "long").property_of("owner") == "lab"
    assert registry.register("s", "long").version == 2


def test_records_written_by_other_registries_are_understood(registry: Registry) -> None:
    key = b'{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}'
    value = {"subject": "s", "version": 1, "id": 5, "schema": '{ "type": "int" }', "deleted": False, "ts": 1}
    registry.state.apply(Record(key, json.dumps(value).encode()))
    assert registry.register("s", "int").id == 5
    assert [each.key for each in delete_version(registry.state, "s", 1, is_permanent=False).records] == [key]
    registry.state.apply(Record(b'{"keytype":"DELETE_SUBJECT","subject":"s","magic":0}', b'{"version":1}'))
    assert registry.state.versions("s") == []


@pytest.mark.parametrize("value", [b"", b"{}", b"[", b'{"subject":"t","version":1,"id":1,"schema":""}'])
def test_a_corrupt_record_changes_nothing(registry: Registry, value: bytes) -> None:
    version = registry.register("s", "int")
    with pytest.raises(UnknownRecord):
        registry.state.apply(Record(registry.log[0].key, value))
    assert registry.state.versions("s") == [version]


def foreign(subject: str, id_: int, text: str, *, magic: int = 1, **more: Any) -> Record:
    """Return version 1 of a subject, as another registry has written it."""
    key = {"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": magic}
    value = {"subject": subject, "version": 1, "id": id_, "schema": json.dumps(text), **more}
    return Record(json.dumps(key).encode(), json.dumps(value).encode())


def test_an_id_that_another_registry_assigned_twice_is_not_reused(registry: Registry) -> None:
    registry.commit(SubjectChange(None, [foreign("a", 7, "long"), foreign("b", 7, "string")]))
    found = [registry.register(*each) for each in (("c", "string"), ("d", "long"), ("e", "string"))]
    assert [(each.id, each.text) for each in found] == [(8, '"string"'), (9, '"long"'), (8, '"string"')]
    assert registry.state.ambiguous_ids() == [7]


def test_the_id_of_a_skipped_record_is_not_reused(registry: Registry) -> None:
    with pytest.raises(UnknownRecord):
        registry.state.apply(foreign("a", 7, "<a/>", schemaType="XML"))
    assert registry.register("b", "int").id == 8


def test_a_deletion_survives_compaction_if_another_registry_spelled_the_keys_differently(
    registry: Registry,
) -> None:
    config = Record(b'{"subject":"a","magic":0,"keytype":"CONFIG"}', b'{"compatibilityLevel":"NONE"}')
    mode = Record(b'{"magic":0,"keytype":"MODE"}', b'{"mode":"IMPORT"}')
    registry.commit(SubjectChange(None, [foreign("a", 7, "long", magic=0), config, mode]))
    registry.delete("a")
    registry.commit(delete_mode(registry.state, None))
    state = registry.after_compaction().state
    assert (state.subjects(), state.configs, state.modes) == ([], {}, {})


def test_a_subject_keeps_its_configuration_until_it_is_permanently_deleted(registry: Registry) -> None:
    registry.register("a", "int")
    registry.commit(set_config(registry.state, "a", {"compatibility": "FULL"}))
    registry.commit(delete_subject(registry.state, "a", is_permanent=False))
    assert registry.state.config("a").level == "FULL"
    registry.commit(delete_subject(registry.state, "a", is_permanent=True))
    assert registry.state.configs == {}
