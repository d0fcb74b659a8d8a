"""Tests that joins, stores and queries treat a wrapped type like its underlying type."""

from typing import Annotated, Any, Literal
from uuid import UUID

import pytest
from msgspec import Meta

from ottla.client import Integer, nullable
from ottla.client.serdes.serde import serde_for
from ottla.streams import App, Topic, TopologyTestDriver
from ottla.streams.queries.key_query import KeyQuery
from ottla.streams.queries.paths import path_of, read_key
from ottla.streams.topology.types import format_of, require_serde
from tests.client.serdes.format_table import (
    EXAMPLES,
    ID,
    Bed,
    Blood,
    Example,
    Floor,
    PatientId,
    in_all_wrappers,
    spellings,
)
from tests.streams.topology.test_stored_formats import formats


@pytest.mark.parametrize("example", EXAMPLES)
def test_a_table_with_a_wrapped_type_reads_records_of_the_plain_type(example: Example) -> None:
    wrapped = in_all_wrappers(example.type_)
    app = App("ward")
    table = app.table(Topic("input", key=wrapped, value=wrapped), name="table")
    driver = TopologyTestDriver(app)
    driver.send(Topic("input", key=example.type_, value=example.type_), example.value, key=example.value)
    assert driver.query(table)[example.value] == example.value


@pytest.mark.parametrize(
    ("type_", "name"),
    [(PatientId, "text"), (Blood, "text"), (Floor | None, "integer"), (UUID, "UUID"), (bool, "JSON")],
)
def test_a_stored_format_is_named_after_its_encoding(type_: Any, name: str) -> None:
    app = App("ward")
    app.stream(Topic("input", key=type_, value=str)).group_by_key().count("counts")
    assert formats(app) == {"counts": f"KeyValueStore of {name}, integer"}


def test_a_wrapped_return_annotation_provides_the_format_and_the_constraints() -> None:
    def rekey() -> None: ...

    for pair in spellings(tuple[PatientId, Annotated[int, Meta(gt=0)]]):
        rekey.__annotations__["return"] = pair
        key = require_serde(format_of(rekey, None, "map", "key", 0), "sink")
        value = require_serde(format_of(rekey, None, "map", "value", 1), "sink")
        assert (key.serialize("p4"), value.serialize(1)) == (b"p4", (1).to_bytes(8))
        with pytest.raises(ValueError, match=">= 1"):
            value.serialize(0)


def test_a_newtype_used_as_a_mapper_determines_the_output_format() -> None:
    assert format_of(PatientId, None, "map_values", "value") is serde_for(str)


@pytest.mark.parametrize(
    ("type_", "key", "text"),
    [
        (PatientId, "p4", "p4"),
        (Blood, Blood.A, "a"),
        (UUID, ID, str(ID)),
        (Bed, 7, "7"),
        (int | None, 0, "0"),
        (nullable(Integer()), 7, "7"),
        (Literal[7], 7, "7"),
        (Floor, Floor.BASEMENT, "-1"),
    ],
)
def test_a_key_in_a_query_url_is_plain_text(type_: Any, key: Any, text: str) -> None:
    serde = serde_for(type_)
    assert path_of(KeyQuery("table", key), serde) == f"/table/{text}"
    assert read_key(serde, f"/table/{text}") == key


@pytest.mark.parametrize(
    "type_", [Literal[0, 1], Literal[1] | None, Annotated[int, Meta(le=1)], Annotated[float, Meta(le=1)]]
)
def test_a_sum_may_exceed_the_constraints_on_its_values(type_: Any) -> None:
    flags, rows = Topic("flags", key=str, value=type_), Topic("rows", key=str, value=type_)
    app = App("ward")
    stream_sums = app.stream(flags).group_by_key().sum("stream-sums")
    table_sums = app.table(rows).group_by(lambda _: "ward", key=str).sum("table-sums")
    driver = TopologyTestDriver(app)
    for bed in "abc":
        driver.send(flags, 1, key="ward")
        driver.send(rows, 1, key=bed)
    assert driver.query(stream_sums)["ward"] == driver.query(table_sums)["ward"] == 3
