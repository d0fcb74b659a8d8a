"""A Protobuf number that one version removed can't get another meaning in a later one."""

import pytest

from ottla.schemas.errors import Refusal
from ottla.schemas.schema import SchemaDefinition
from ottla.schemas.subjects.config import LEVEL, LEVELS
from tests.schemas.test_subjects import Registry

pytestmark = pytest.mark.integration

WEIGHT, DOSE = "int32 weight = 2;", "int32 dose = 2;"
MESSAGE = "message V { int32 id = 1; %s }"
NESTED = "message V { message Inner { message Deep { int32 id = 1; %s } } }"
ENUM = "enum State { UNKNOWN = 0; %s } message V { State state = 1; }"
NESTED_ENUM = "message V { enum State { UNKNOWN = 0; %s } State state = 1; }"


def proto(template: str, body: str) -> SchemaDefinition:
    return SchemaDefinition(kind="PROTOBUF", text=f'syntax = "proto3"; package ward; {template % body}')


def register(registry: Registry, template: str, *bodies: str, level: str = "BACKWARD") -> Registry:
    registry.state.configs["v"] = {LEVEL: level}
    for body in bodies:
        registry.commit(registry.registrar.register("v", proto(template, body)))
    return registry


@pytest.mark.parametrize(
    "bodies",
    [
        [WEIGHT, "", "int32 dose = 3;"],
        [WEIGHT, "", f"{WEIGHT} bool ok = 3;"],
        [WEIGHT, "", "int64 weight = 2;"],
        [WEIGHT, "", "int32 weight = 3;"],
        [WEIGHT, "int32 weight_kg = 2;", "", "int32 weight_kg = 2; bool ok = 3;"],
    ],
    ids=["new number", "restored", "restored wider", "restored with a new number", "renamed and restored"],
)
def test_a_field_can_be_added_or_restored(bodies: list[str]) -> None:
    assert len(register(Registry(), MESSAGE, *bodies).state.versions("v")) == len(bodies)


def test_an_enum_value_can_be_restored() -> None:
    register(Registry(), ENUM, "WELL = 1;", "", "WELL = 1; ILL = 2;")


@pytest.mark.parametrize(
    ("template", "first", "last"),
    [
        (MESSAGE, WEIGHT, DOSE),
        (MESSAGE, WEIGHT, "string weight = 2;"),
        (MESSAGE, f"repeated {WEIGHT}", WEIGHT),
        (MESSAGE, WEIGHT, f"oneof given {{ {DOSE} }}"),
        (NESTED, WEIGHT, DOSE),
        (ENUM, "WELL = 2;", "ILL = 2;"),
        (NESTED_ENUM, "WELL = 2;", "ILL = 2;"),
    ],
)
def test_a_removed_number_cannot_get_another_meaning(template: str, first: str, last: str) -> None:
    registry = register(Registry(), template, first, "", "reserved 9;")
    with pytest.raises(Refusal, match=r"NUMBER_REUSED: version 1 used the number `2` for .*new number"):
        register(registry, template, last)
    assert registry.registrar.check("v", proto(template, last))


@pytest.mark.parametrize("level", [level for level in LEVELS if level != "NONE"])
def test_every_level_that_checks_schemas_checks_removed_numbers(level: str) -> None:
    with pytest.raises(Refusal, match="NUMBER_REUSED"):
        register(Registry(), MESSAGE, WEIGHT, "", DOSE, level=level)


def test_a_history_that_has_already_reused_a_number_loads_and_continues() -> None:
    registry = register(Registry(), MESSAGE, WEIGHT, "", DOSE, level="NONE").after_compaction()
    register(registry, MESSAGE, DOSE, f"{DOSE} bool ok = 3;")
    assert len(registry.state.versions("v")) == 4


def test_an_old_version_in_another_format_is_ignored() -> None:
    registry = Registry()
    registry.register("v", "int")
    register(registry, MESSAGE, "", level="NONE")
    register(registry, MESSAGE, DOSE)
