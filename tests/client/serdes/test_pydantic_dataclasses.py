"""A pydantic dataclass is rejected wherever msgspec would decode it and ignore its aliases and limits."""

import json
from dataclasses import dataclass, make_dataclass
from typing import Annotated, Any, ClassVar, Generic, NamedTuple, NewType, TypedDict, TypeVar

import pydantic
import pytest
from msgspec import defstruct

from ottla.client import Topic
from ottla.client.schemas import Avro, JsonSchema, SchemaRegistry
from ottla.streams import App

T = TypeVar("T")
REJECTION = r"Dose is a pydantic dataclass.*BaseModel"


@pydantic.dataclasses.dataclass
class Dose:
    mg: Annotated[int, pydantic.Field(gt=0)]


class Order(pydantic.BaseModel):
    dose: Dose


@dataclass
class Box(Generic[T]):
    item: T


@dataclass
class BoxedDose(Box[Dose]):
    pass


@dataclass
class Tree:
    children: "list[Tree]"
    dose: "Dose | None"


@dataclass
class Chart:
    example: ClassVar[Dose]
    order: Order


class DoseDict(TypedDict):
    dose: Dose


class DoseTuple(NamedTuple):
    dose: Dose


DoseAlias = NewType("DoseAlias", Dose)
REJECTED: list[Any] = [
    Dose,
    Dose | None,
    Dose | Chart,
    DoseAlias,
    Annotated[Dose, "note"],
    dict[str, list[Dose]],
    Box[Dose],
    BoxedDose,
    Tree,
    DoseDict,
    DoseTuple,
    defstruct("DoseStruct", [("dose", Dose)]),
    make_dataclass("Mixed", [("both", tuple[Order, Dose])]),
]


@pytest.mark.parametrize("type_", REJECTED, ids=str)
def test_a_pydantic_dataclass_is_rejected_at_any_depth(type_: Any) -> None:
    with pytest.raises(TypeError, match=REJECTION):
        Topic("doses", value=type_)


def test_schema_serdes_also_reject_a_pydantic_dataclass() -> None:
    registry = SchemaRegistry("mock://doses")
    schema = json.dumps({"type": "record", "name": "Dose", "fields": [{"name": "mg", "type": "int"}]})
    with pytest.raises(TypeError, match=REJECTION):
        Avro(registry, schema, Dose)
    with pytest.raises(TypeError, match=REJECTION):
        JsonSchema(registry, Dose)


@pytest.mark.parametrize(
    ("type_", "data"),
    [
        (Order, b'{"dose": {"mg": -5}}'),
        (Chart, b'{"order": {"dose": {"mg": -5}}}'),
        (tuple[Dose, Order | None], b'[{"mg": -5}, null]'),
    ],
)
def test_a_pydantic_dataclass_is_accepted_and_validated_where_pydantic_decodes_it(
    type_: Any, data: bytes
) -> None:
    serde = Topic("doses", value=type_).value
    assert serde.deserialize(data.replace(b"-", b""))
    with pytest.raises(ValueError, match=r"greater_than|Invalid value"):
        serde.deserialize(data)


def test_a_pydantic_dataclass_in_a_stream_is_rejected_only_when_it_must_be_serialized() -> None:
    def to_dose(mg: int) -> Dose:
        return Dose(mg)

    doses = App("ward").stream(Topic("amounts", key=str, value=int)).map_values(to_dose)
    with pytest.raises(TypeError, match=REJECTION):
        doses.repartition("spread")
