"""Tests that a value either passes through an internal topic unchanged or fails its record. Only NaN may
become None."""

import json
from collections.abc import Callable
from dataclasses import dataclass, make_dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from math import inf, isnan, nan
from random import Random
from typing import Annotated, Any, NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo

import pytest
from msgspec import defstruct
from pydantic import (
    BaseModel,
    Field,
    PlainSerializer,
    PlainValidator,
    PydanticSchemaGenerationError,
    SecretStr,
    create_model,
)

from ottla.client import Double
from ottla.client.schemas import Avro, JsonSchema, SchemaRegistry
from ottla.streams import App, Topic, TopologyTestDriver
from ottla.streams.topology.failures import InvalidResult
from tests.support.seeded import blocks

TICKS = Topic("ticks", key=str, value=str)
WARDS = Topic("wards", key=str, value=str)
_CASES_PER_BLOCK = 100
Route = Callable[[App, Any, Any, Callable[[Any], Any]], object]
"""Sends a value of a type through an internal topic, and passes what arrives to a function."""


def repartition(app: App, type_: Any, value: Any, receive: Callable[[Any], Any]) -> None:
    spread = app.stream(TICKS).map_values(lambda _: value, value=type_).repartition("spread")
    spread.filter(lambda arrived: receive(arrived) or True)


def group_stream(app: App, type_: Any, value: Any, receive: Callable[[Any], Any]) -> None:
    grouped = app.stream(TICKS).map_values(lambda _: value, value=type_).group_by(lambda _: "all", key=str)
    grouped.aggregate("totals", int, lambda _, arrived: receive(arrived) or 1, value=int)


def group_table(app: App, type_: Any, value: Any, receive: Callable[[Any], Any]) -> None:
    grouped = app.table(TICKS).map_values(lambda _: value, value=type_).group_by(lambda _: "all", key=str)
    grouped.aggregate("totals", int, lambda _, arrived: receive(arrived) or 1, lambda *_: 0, value=int)


def join_by_foreign_key(app: App, type_: Any, value: Any, receive: Callable[[Any], Any]) -> None:
    right = app.table(WARDS).map_values(lambda _: value, value=type_)
    app.table(TICKS).join(right, lambda _, arrived: receive(arrived) or 1, on=str, name="joined", value=int)


ROUTES: list[Route] = [repartition, group_stream, group_table, join_by_foreign_key]


def send_through(route: Route, type_: Any, value: Any) -> Any:
    """Return the value as the next task receives it. Raises InvalidResult."""
    arrived: list[Any] = []
    app = App("ward")
    route(app, type_, value, arrived.append)

    driver = TopologyTestDriver(app)
    if route is join_by_foreign_key:
        driver.send(WARDS, "open", key="icu")
    driver.send(TICKS, "icu", key="ana")
    return arrived[0]


class Dose(BaseModel):
    mg: float = Field(0, validation_alias="DoseMg")


@dataclass
class Reading:
    pulse: int
    oxygen: float | None


class ReadingModel(BaseModel):
    pulse: int
    oxygen: float | None


class Color(Enum):
    RED = "red"


class Pair(NamedTuple):
    low: int
    high: int


@dataclass
class LocatedReading(Reading):
    bed: int


@pytest.mark.parametrize("route", ROUTES)
def test_the_error_for_a_changed_value_names_the_field_and_suggests_map_values(route: Route) -> None:
    with pytest.raises(InvalidResult, match=r"at `\$\.mg`.*`map_values`.*plain type") as raised:
        send_through(route, Dose, Dose.model_validate({"DoseMg": 512}))
    assert "512" not in str(raised.value)


@pytest.mark.parametrize("route", ROUTES)
@pytest.mark.parametrize("class_", [Reading, ReadingModel])
def test_nan_becomes_none_in_an_optional_field_but_infinity_fails(route: Route, class_: Any) -> None:
    assert send_through(route, class_, class_(pulse=72, oxygen=nan)) == class_(pulse=72, oxygen=None)
    with pytest.raises(InvalidResult, match=r"at `\$\.oxygen`"):
        send_through(route, class_, class_(pulse=72, oxygen=inf))


def test_serdes_with_schemas_are_checked_and_accept_nan() -> None:
    registry = SchemaRegistry("mock://repartitioned-json")
    assert send_through(repartition, JsonSchema(registry, Reading), Reading(72, nan)) == Reading(72, None)
    serde = JsonSchema(SchemaRegistry("mock://repartitioned-dose"), Dose)
    with pytest.raises(InvalidResult, match=r"at `\$\.mg`"):
        send_through(repartition, serde, Dose.model_validate({"DoseMg": 5}))

    fields = [{"name": "pulse", "type": "int"}, {"name": "oxygen", "type": ["null", "double"]}]
    schema = json.dumps({"type": "record", "name": "Reading", "fields": fields})
    avro = Avro(SchemaRegistry("mock://repartitioned-avro"), schema, Reading)
    assert isnan(send_through(repartition, avro, Reading(72, nan)).oxygen)


def test_a_format_that_supports_nan_preserves_it() -> None:
    assert isnan(send_through(repartition, Double(), nan))
    assert send_through(repartition, Decimal, Decimal("NaN")).is_nan()


class Array:
    """Like a NumPy array, whose comparisons have no truth value."""

    __array__ = __hash__ = None  # type: ignore[assignment]
    ndim = 1

    def __init__(self, items: list[int]) -> None:
        self._items = items

    def __eq__(self, other: object) -> bool:
        raise ValueError("The truth value of an array is ambiguous")

    def tolist(self) -> list[int]:
        return self._items


def test_a_model_with_an_array_is_compared_by_its_items() -> None:
    samples = Annotated[Any, PlainValidator(Array), PlainSerializer(Array.tolist)]
    waveform: Any = create_model("Waveform", samples=(samples, ...))
    assert send_through(repartition, waveform, waveform(samples=[1, 2])).samples.tolist() == [1, 2]


def test_an_output_topic_still_accepts_a_value_that_reads_back_differently() -> None:
    app, doses = App("ward"), Topic("doses", key=str, value=Dose)
    app.stream(TICKS).map_values(lambda _: Dose.model_validate({"DoseMg": 5}), value=Dose).to(doses)
    driver = TopologyTestDriver(app)
    driver.send(TICKS, "icu", key="ana")
    assert len(driver.read(doses)) == 1


class Case(NamedTuple):
    type_: Any
    value: Any
    is_ordinary: bool = True
    """Whether the value must be accepted."""


def lossy_model(type_: Any, value: Any, field: Any = ...) -> Case:
    """Return a pydantic model with one field that doesn't survive serialization."""
    model: Any = create_model("Lossy", item=(type_, field))
    return Case(model, model(item=value), is_ordinary=False)


_LEAVES = [
    Case(str, "año"),
    Case(int, -(2**40)),
    Case(float, 0.1),
    Case(float, 5),
    Case(bool, value=False),
    Case(bytes, b"abc"),
    Case(UUID, UUID(int=7)),
    Case(Decimal, Decimal("1.10")),
    Case(date, date(2024, 2, 29)),
    Case(datetime, datetime(2024, 1, 1, 0, 0, 0, 123456, UTC)),
    Case(datetime, datetime(2024, 6, 1, tzinfo=ZoneInfo("Europe/Madrid"))),
    Case(timedelta, timedelta(days=-1, microseconds=1)),
    Case(Color, Color.RED),
    Case(Pair, Pair(1, 2)),
    Case(frozenset[int], frozenset({1, 2})),
    Case(dict[int, str], {1: "a"}),
    Case(dict, {"a": [1, None]}),
    Case(Reading, Reading(72, None)),
    Case(ReadingModel, ReadingModel(pulse=72, oxygen=0.5)),
    Case(Dose, Dose.model_validate({"DoseMg": 5}), is_ordinary=False),
    Case(Reading, LocatedReading(72, None, bed=3), is_ordinary=False),
    Case(Reading, Reading(72, inf), is_ordinary=False),
    Case(float, 2**53 + 1, is_ordinary=False),
    Case(dict, {1: "a"}, is_ordinary=False),
    Case(dict, {"at": date(2024, 1, 1)}, is_ordinary=False),
    Case(list, [(1, 2)], is_ordinary=False),
    Case(list[Any], [b"abc", Decimal(1), {1}], is_ordinary=False),
    Case(str, Color.RED, is_ordinary=False),
    lossy_model(int, 3, Field(0, exclude=True)),
    lossy_model(SecretStr, "secret"),
    lossy_model(Annotated[float, PlainSerializer(round)], 1.5),
]


def random_case(random: Random, depth: int) -> Case:
    """Return a leaf inside `depth` random containers."""
    if depth == 0:
        return random.choice(_LEAVES)

    type_, value, is_ordinary = random_case(random, depth - 1)
    class_: Any
    match random.randrange(7):
        case 0:
            return Case(list[type_], [value, value], is_ordinary)  # type: ignore[valid-type]
        case 1:
            return Case(dict[str, type_], {"a": value}, is_ordinary)  # type: ignore[valid-type]
        case 2:
            return Case(tuple[int, type_], (1, value), is_ordinary)  # type: ignore[valid-type]
        case 3:
            return Case(type_ | None, value, is_ordinary)
        case 4:
            class_ = make_dataclass(f"Data{depth}", [("item", type_)])
        case 5:
            class_ = defstruct(f"Struct{depth}", [("item", type_)])
        case _:
            class_ = create_model(f"Model{depth}", item=(type_, ...))
            return Case(class_, class_.model_construct(item=value), is_ordinary)
    return Case(class_, class_(value), is_ordinary)


@pytest.mark.parametrize("block", blocks(20, quick=2))
def test_a_value_of_a_random_type_is_preserved_or_fails_visibly(block: int) -> None:
    preserved = 0
    for seed in range(block * _CASES_PER_BLOCK, (block + 1) * _CASES_PER_BLOCK):
        random = Random(seed)
        try:
            case = random_case(random, depth=random.randrange(4))
            Topic("declared", value=case.type_)
        except (TypeError, PydanticSchemaGenerationError):  # pydantic doesn't support structs
            continue

        try:
            arrived = send_through(random.choice(ROUTES), case.type_, case.value)
        except InvalidResult:
            assert not case.is_ordinary, seed
        else:
            assert arrived == case.value, seed
            preserved += 1
    assert preserved > _CASES_PER_BLOCK / 3
