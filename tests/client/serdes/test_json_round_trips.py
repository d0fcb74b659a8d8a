"""Tests that a store's JSON values either round-trip or are rejected, and that errors never quote them."""

import math
from dataclasses import dataclass, make_dataclass
from datetime import UTC, datetime
from decimal import Decimal
from enum import Enum
from traceback import format_exception
from typing import Any
from uuid import uuid4
from zoneinfo import ZoneInfo

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from msgspec import Struct, defstruct
from pydantic import BaseModel, ConfigDict, Field, create_model

from ottla.client import ConsumerRecord, Topic, UndecodableRecord
from ottla.client.schemas import JsonSchema, SchemaRegistry
from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.round_trip import ChangedData, check_round_trip
from ottla.client.serdes.serde import Serde, exact_serializer, serde_for

SECRET = "Ana Ruiz"


class Aliased(BaseModel):
    dose: int = Field(0, alias="doseMg")


class AliasedForOutput(BaseModel):
    dose: int = Field(0, serialization_alias="doseMg")


class Admitted(BaseModel):
    bed: int


class Discharged(BaseModel):
    bed: int


class Moved(BaseModel):
    ward: str


class Doses(BaseModel):
    model_config = ConfigDict(extra="forbid")
    by_name: dict[str, int] = {}


class Blood(Enum):
    A = "A"


@dataclass
class Reading:
    n: int
    level: float = 0.0


@dataclass(eq=False)
class Incomparable:
    n: int


class Sample(Struct, forbid_unknown_fields=True):
    blood: Blood
    level: float | None = None


class Custom:
    def serialize(self, data: Any) -> bytes:
        return bytes(int(data))

    def deserialize(self, data: bytes | None) -> Any:
        return int(data or b"")


def json_schema(type_: Any) -> Serde[Any]:
    serde = JsonSchema(SchemaRegistry(f"mock://{uuid4()}"), type_)
    serde.register_blocking("values")
    return serde


@pytest.mark.parametrize(
    ("type_", "value"),
    [
        (Aliased, Aliased(doseMg=50)),
        (AliasedForOutput, AliasedForOutput(dose=50)),
        (list[Aliased], [Aliased(doseMg=50)]),
        (dict[str, list[Moved]], {"a": [Moved(ward="b")]}),
        (Admitted | Moved, Moved(ward="b")),
    ],
)
def test_pydantic_models_round_trip(type_: Any, value: Any) -> None:
    serde = serde_for(type_)
    assert serde.deserialize(serde.serialize(value)) == value


@dataclass
class Opened:
    bed: int


@dataclass
class Closed:
    bed: int


@dataclass
class Emptied:
    pass


_EVENT: Any = Opened | Closed | Emptied


@pytest.mark.parametrize("event", [Opened(1), Closed(1), Emptied()], ids=repr)
def test_a_dataclass_union_round_trips_even_with_identical_fields(event: object) -> None:
    serde = serde_for(_EVENT)
    assert serde.deserialize(serde.serialize(event)) == event


def test_a_dataclass_union_is_encoded_like_tagged_structs() -> None:
    assert serde_for(_EVENT).serialize(Closed(1)) == b'{"type":"Closed","bed":1}'


def test_a_dataclass_union_is_rejected_if_a_field_would_hide_the_tag() -> None:
    with pytest.raises(TypeError, match="can't have a field named `type`"):
        serde_for(_EVENT | make_dataclass("Typed", [("type", str)]))


def test_a_class_does_not_have_to_define_equality() -> None:
    assert serde_for(Incomparable).serialize(Incomparable(1)) == b'{"n":1}'


@pytest.mark.parametrize(
    ("type_", "value", "reason"),
    [
        (Reading, Reading(SECRET), r"\$\.n"),  # type: ignore[arg-type]
        (json_schema(Reading), Reading(SECRET), r"\$\.n"),  # type: ignore[arg-type]
        (Reading, Reading(1, math.nan), r"\$\.level"),
        (Admitted, Admitted.model_construct(bed=SECRET), r"\$\.bed"),
        (
            Admitted | Discharged,
            Discharged(bed=1),
            "`Discharged` would be read back as a different `Admitted`",
        ),
        (_EVENT, Closed(SECRET), r"\$\.bed"),  # type: ignore[arg-type]
        (_EVENT, SECRET, "got `str`"),
        (dict, [SECRET], "Expected `object`"),
        (Reading, SECRET, "got `str`"),
        (int, SECRET, "not a 64-bit integer"),
        (bytes, SECRET, "got `str`"),
        (None, [SECRET], "not list"),
        (Custom(), SECRET, r"ValueError \(test_json_round_trips.py, line"),
    ],
)
def test_a_lossy_value_is_rejected_without_being_quoted(type_: Any, value: Any, reason: str) -> None:
    with pytest.raises(TypeError, match=reason) as raised:
        Topic("a", value=type_).serialize(value, None)
    assert SECRET not in "".join(format_exception(raised.value))


@pytest.mark.parametrize(
    ("type_", "text", "reason"),
    [
        (Admitted, '{"bed":"%s"}', r"\$\.bed"),
        (Aliased, '{"doseMg":"%s"}', r"\$\.doseMg"),
        (Admitted, "%s", "json_invalid"),
        (_EVENT, '{"type":"%s"}', r"\$\.type"),
        (Doses, '{"by_name":{"%s":"x"}}', r"\$\.by_name"),
        (Doses, '{"%s":1}', "extra_forbidden"),
        (Sample, '{"blood":"%s"}', r"\$\.blood"),
        (Sample, '{"%s":1}', "Invalid value"),
        (Custom(), "%s", "ValueError"),
    ],
)
def test_an_undecodable_record_is_not_quoted(type_: Any, text: str, reason: str) -> None:
    record: Any = ConsumerRecord("a", 0, 7, 0, None, (text % SECRET).encode())
    with pytest.raises(UndecodableRecord, match=f"a-0 at offset 7.*{reason}") as raised:
        Topic("a", value=type_).deserialize(record)
    assert SECRET not in "".join(format_exception(raised.value))


TEXTS = st.text('añ"\0😀', max_size=3)
VALID: dict[Any, st.SearchStrategy[Any]] = {
    int: st.integers(-(2**63), 2**63 - 1),
    float: st.floats(allow_nan=False, allow_infinity=False),
    bool: st.booleans(),
    str: TEXTS,
    datetime: st.datetimes(timezones=st.just(UTC)),
    Decimal: st.decimals(-1000, 1000, places=2),
    float | None: st.none() | st.just(1.5),
    list[int]: st.lists(st.integers(0, 9), max_size=2),
    dict[str, str]: st.dictionaries(TEXTS, TEXTS, max_size=2),
}
ANYTHING = st.one_of(*VALID.values(), st.floats(), st.binary(max_size=3), st.tuples(TEXTS))


@pytest.mark.integration
@pytest.mark.parametrize("kind", ["plain", "dict", "dataclass", "struct", "pydantic", "schema"])
@settings(max_examples=40, deadline=None, suppress_health_check=[HealthCheck.too_slow])
@given(st.data())
def test_valid_values_round_trip_and_invalid_ones_round_trip_or_are_rejected(
    kind: str, data: st.DataObject
) -> None:
    hint, is_valid = data.draw(st.sampled_from(list(VALID))), data.draw(st.booleans())
    value = data.draw(VALID[hint] if is_valid else ANYTHING)
    fields: Any = [("n", int), ("field", hint)]
    type_: Any = hint
    if kind == "dict":
        type_, value = dict[str, hint], {"field": value}  # type: ignore[valid-type]
    elif kind == "pydantic":
        type_ = create_model("Made", field=(hint, ...))
        value = type_.model_construct(field=value)
    elif kind != "plain":
        type_ = defstruct("Made", fields) if kind == "struct" else make_dataclass("Made", fields)
        value = type_(1, value)
    serde = json_schema(type_) if kind == "schema" else serde_for(type_)
    try:
        encoded = exact_serializer(serde)(value)
    except (TypeError, ValueError):
        assert not is_valid or value is None
    else:
        assert serde.deserialize(encoded) == value


@pytest.mark.parametrize(
    ("type_", "value"), [(list[Decimal], [Decimal("sNaN")]), (dict[str, Decimal], {"a": Decimal("sNaN")})]
)
def test_stores_reject_a_signaling_nan(type_: Any, value: Any) -> None:
    with pytest.raises(InvalidData, match="Decimal"):
        exact_serializer(serde_for(type_))(value)


@pytest.mark.parametrize("fold", [0, 1])
def test_an_ambiguous_dst_time_survives_a_json_round_trip(fold: int) -> None:
    serde = serde_for(list[datetime])
    moment = datetime(2025, 10, 26, 2, 30, tzinfo=ZoneInfo("Europe/Madrid"), fold=fold)
    assert serde.deserialize(serde.serialize([moment])) == [datetime(2025, 10, 26, fold, 30, tzinfo=UTC)]


@dataclass(frozen=True)
class Room:
    number: int
    floor: int = 0


@dataclass(frozen=True)
class Route:
    first: Room
    others: tuple[Room, ...]


@pytest.mark.parametrize(
    ("data", "key"),
    [
        (b'{"number":1}', Room(1)),
        (b'{"first":{"number":1},"others":[{"number":2}]}', Route(Room(1), (Room(2),))),
    ],
)
def test_equal_keys_serialize_identically_even_if_one_was_read_without_its_defaults(
    data: bytes, key: Any
) -> None:
    serde = serde_for(type(key))
    assert serde.serialize(serde.deserialize(data)) == serde.serialize(key)


@pytest.mark.parametrize("written", [[], ()], ids=repr)
@pytest.mark.parametrize("read", [None, []], ids=repr)
def test_an_empty_list_or_tuple_may_be_read_back_as_none_or_an_empty_list(written: Any, read: Any) -> None:
    check_round_trip({"prefix": written}, {"prefix": read})


@pytest.mark.parametrize(
    ("written", "read"),
    [
        ("", None),
        (0, None),
        ({}, None),
        (set(), []),
        (None, []),
        ([], ()),
        ([], {}),
        ([], ""),
        ([], [None]),
        ([None], None),
        ((1,), [1]),
        (Blood.A, "A"),
    ],
    ids=repr,
)
def test_any_other_change_is_rejected(written: Any, read: Any) -> None:
    with pytest.raises(ChangedData):
        check_round_trip({"prefix": written}, {"prefix": read})
