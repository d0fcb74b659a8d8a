"""A subclass's extra fields never reach a topic that is declared with its base class."""

import json
from dataclasses import dataclass, field
from typing import Any, NamedTuple, TypedDict
from uuid import uuid4

import msgspec
import pydantic
import pytest

from ottla.client import Topic
from ottla.client.schemas import Avro, JsonSchema, SchemaRegistry
from ottla.streams import App, TopologyTestDriver


@dataclass(frozen=True)
class Pulse:
    bed: int
    bpm: int


@dataclass(frozen=True)
class NamedPulse(Pulse):
    name: str = field(default="private", compare=False)


class FastPulse(Pulse):
    def is_fast(self) -> bool:
        return self.bpm > 100


@dataclass
class Round:
    last: Pulse | None


@dataclass
class Discharge:
    bed: int


class Row(TypedDict):
    last: Pulse


class Pair(NamedTuple):
    bed: int
    last: Pulse


class Chart(msgspec.Struct):
    last: Pulse


class NamedChart(Chart):
    name: str = "private"


class Dose(pydantic.BaseModel):
    mg: int


class NamedDose(Dose):
    name: str = "private"


@dataclass
class Order:
    dose: Dose


PULSE = {
    "type": "record",
    "name": "Pulse",
    "fields": [{"name": "bed", "type": "int"}, {"name": "bpm", "type": "int"}],
}
ROUND = {"type": "record", "name": "Round", "fields": [{"name": "last", "type": ["null", PULSE]}]}
REGISTRY = SchemaRegistry(f"mock://{uuid4()}")
PLACES = {
    "alone": (Pulse, lambda pulse: pulse),
    "optional": (Pulse | None, lambda pulse: pulse),
    "field": (Round, Round),
    "union": (Round | Discharge, Round),
    "list": (list[Round], lambda pulse: [Round(None), Round(pulse)]),
    "tuple": (tuple[int, Pulse], lambda pulse: (1, pulse)),
    "set": (frozenset[Pulse], lambda pulse: frozenset({Pulse(1, 2), pulse})),
    "dict": (dict[str, Pulse], lambda pulse: {"private": pulse}),
    "typed dict": (Row, lambda pulse: {"last": pulse}),
    "named tuple": (Pair, lambda pulse: Pair(1, pulse)),
    "struct": (Chart, Chart),
    "JSON Schema": (JsonSchema(REGISTRY, Pulse), lambda pulse: pulse),
    "JSON Schema field": (JsonSchema(REGISTRY, Round), Round),
    "Avro": (Avro(REGISTRY, json.dumps(PULSE), Pulse), lambda pulse: pulse),
    "Avro field": (Avro(REGISTRY, json.dumps(ROUND), Round), Round),
}
every_place = pytest.mark.parametrize(("type_", "wrap"), PLACES.values(), ids=PLACES)


def write(type_: Any, value: Any) -> bytes:
    topic = Topic(uuid4().hex, value=type_)
    topic.register_blocking()
    return topic.serialize(value, None)[0] or b""


@every_place
def test_a_subclass_without_extra_fields_is_written_as_its_base_class(type_: Any, wrap: Any) -> None:
    assert sorted(write(type_, wrap(FastPulse(7, 150)))) == sorted(write(type_, wrap(Pulse(7, 150))))


@every_place
def test_a_subclass_with_an_extra_field_is_rejected(type_: Any, wrap: Any) -> None:
    with pytest.raises(TypeError, match=r"`NamedPulse` has the field `name`.*Send a `Pulse`") as raised:
        write(type_, wrap(NamedPulse(7, 150)))
    assert "private" not in str(raised.value)


@pytest.mark.parametrize(
    ("type_", "value"), [(Chart, NamedChart(Pulse(7, 1))), (Order, Order(NamedDose(mg=1)))]
)
def test_subclasses_of_structs_and_of_nested_models_are_rejected_too(type_: Any, value: Any) -> None:
    with pytest.raises(TypeError, match="has the field `name`"):
        write(type_, value)


@pytest.mark.parametrize("type_", [NamedPulse, Pulse | NamedPulse, dict[str, Any]])
def test_a_type_that_allows_the_extra_field_writes_it(type_: Any) -> None:
    assert b"private" in write(type_, NamedPulse(7, 150))


def test_a_subclass_that_is_defined_after_its_topic_is_rejected() -> None:
    topic = Topic("discharges", value=Discharge)
    topic.serialize(Discharge(7), None)

    @dataclass
    class NamedDischarge(Discharge):
        name: str

    with pytest.raises(TypeError, match="has the field `name`"):
        topic.serialize(NamedDischarge(7, "private"), None)


def test_a_streams_application_does_not_write_the_extra_field() -> None:
    named, research = Topic("named", value=NamedPulse), Topic("research", value=Pulse)
    app = App("research")
    app.stream(named).to(research)
    driver = TopologyTestDriver(app)
    with pytest.raises(TypeError, match="has the field `name`"):
        driver.send(named, NamedPulse(7, 150))
    assert not driver.read(research)
