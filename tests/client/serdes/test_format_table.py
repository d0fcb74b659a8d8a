"""A type's format follows one table, however the type is spelled."""

import math
import subprocess
import sys
from dataclasses import dataclass
from typing import Annotated, Any, Final, Literal
from uuid import UUID, uuid4

import pytest
from msgspec import Meta
from pydantic import AfterValidator

from ottla.client import Topic
from ottla.client.schemas import Avro, SchemaRegistry
from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.serde import exact_serializer, format_name, serde_for, writes_sets
from tests.client.serdes.format_table import (
    EXAMPLES,
    ID,
    Admitted,
    Blood,
    Discharged,
    Dose,
    Example,
    Floor,
    Ward,
    in_all_wrappers,
    spellings,
)
from tests.support.oracle.apache_kafka import java
from tests.support.paths import ROOT


@pytest.mark.parametrize("example", EXAMPLES)
def test_wrappers_do_not_change_the_bytes_of_keys_values_or_state(example: Example) -> None:
    for type_ in spellings(example.type_):
        topic = Topic("topic", key=type_, value=type_)
        assert topic.serialize(example.value, example.value) == (example.encoded, example.encoded)
        assert exact_serializer(topic.value)(example.value) == example.encoded
        read = topic.value.deserialize(example.encoded)
        assert (read, type(read)) == (example.value, type(example.value))
        assert format_name(topic.value) == format_name(serde_for(example.type_))


@pytest.mark.needs("kafka")
def test_the_bytes_match_the_kafka_java_serializers() -> None:
    examples = [example for example in EXAMPLES if example.in_java]
    lines = "\n".join(str(example.in_java) for example in examples)
    command = java(str(ROOT / "tests/support/java/Serialize.java"), flags=("-Xmx64m",))
    done = subprocess.run(command, input=lines, capture_output=True, encoding="utf-8", check=True)
    for example, line in zip(examples, done.stdout.splitlines(), strict=True):
        for serde in map(serde_for, spellings(example.type_)):
            assert serde.serialize(example.value) == bytes.fromhex(line)
            assert serde.deserialize(bytes.fromhex(line)) == example.value


@pytest.mark.parametrize("example", EXAMPLES)
def test_adding_none_to_a_type_makes_it_nullable_without_changing_its_format(example: Example) -> None:
    for serde in map(serde_for, spellings(in_all_wrappers(example.type_) | None)):
        assert serde.serialize(example.value) == example.encoded
        assert serde.deserialize(example.encoded) == example.value
        assert (serde.serialize(None), serde.deserialize(None)) == (None, None)


@pytest.mark.parametrize("example", EXAMPLES)
def test_a_type_without_none_rejects_null(example: Example) -> None:
    serde = serde_for(in_all_wrappers(example.type_))
    for convert in (serde.serialize, serde.deserialize):
        with pytest.raises(InvalidData):
            convert(None)


def test_none_in_a_literal_allows_null() -> None:
    serde = serde_for(in_all_wrappers(Literal["in", None]))
    assert (serde.serialize("in"), serde.serialize(None)) == (b"in", None)


def test_wrapped_members_of_a_dataclass_union_keep_their_tags() -> None:
    serde = serde_for(in_all_wrappers(Admitted) | in_all_wrappers(Discharged) | Discharged)
    assert serde.serialize(Discharged(ID)) == f'{{"type":"Discharged","visit":"{ID}"}}'.encode()


def test_a_wrapped_model_inside_a_container_does_not_change_the_json() -> None:
    container: Any = tuple
    serdes = [serde_for(container[model, bytes]) for model in spellings(Dose)]
    assert {serde.serialize((Dose(mg=0.5), b"a")) for serde in serdes} == {b'[{"mg":0.5},"a"]'}


@pytest.mark.skipif(sys.version_info < (3, 12), reason="the `type` statement needs Python 3.12")
def test_a_recursive_type_alias_is_serialized_as_json() -> None:
    scope: dict[str, Any] = {"Dose": Dose}
    exec("type Doses = Dose | list[Doses]", scope)
    serde = serde_for(scope["Doses"])
    assert serde.serialize([[Dose(mg=0.5)]]) == b'[[{"mg":0.5}]]'
    assert not writes_sets(serde)


def test_a_final_annotation_does_not_change_the_format() -> None:
    final: Any = Final
    assert serde_for(final[str]).serialize("p4") == b"p4"


def test_metadata_does_not_have_to_be_hashable() -> None:
    type_: Any = Annotated[str, {"doc": "a patient"}]
    assert serde_for(type_).serialize("p4") == b"p4"


def _reject(_: object) -> None:
    raise ValueError


@pytest.mark.parametrize(
    ("type_", "invalid"),
    [
        (Blood, "secret"),
        (Blood | Ward, "secret"),
        (Literal["in"], "secret"),
        (Annotated[str, Meta(max_length=2)], "secret"),
        (Annotated[str | None, Meta(max_length=2)], "secret"),
        (Annotated[bytes, Meta(max_length=2)], b"secret"),
        (UUID, "secret"),
        (Floor, 777),
        (Literal[1], 777),
        (Annotated[int, Meta(le=300)] | Literal[999], 777),
        (Annotated[float, Meta(le=45)] | None, 777.0),
        (Annotated[Dose, AfterValidator(_reject)], Dose(mg=777)),
    ],
)
def test_type_validation_errors_do_not_quote_the_data(type_: Any, invalid: Any) -> None:
    encoded = serde_for(type(invalid)).serialize(invalid)
    for serde in map(serde_for, spellings(type_)):
        with pytest.raises(InvalidData) as writing:
            serde.serialize(invalid)
        with pytest.raises(InvalidData) as reading:
            serde.deserialize(encoded)
        messages = f"{writing.value} {reading.value}"
        assert "secret" not in messages
        assert "777" not in messages


@pytest.mark.parametrize(("type_", "value"), [(Blood, "a"), (Floor | None, 1), (Literal["a"], Blood.A)])
def test_a_store_rejects_a_value_that_would_not_round_trip(type_: Any, value: Any) -> None:
    with pytest.raises(InvalidData, match="read back"):
        exact_serializer(serde_for(type_))(value)


@dataclass
class Place:
    ward: str
    floor: int = 1


def test_a_wrapped_dataclass_writes_its_defaults() -> None:
    for serde in map(serde_for, spellings(Place)):
        assert serde.serialize(serde.deserialize(b'{"ward":"a"}')) == b'{"ward":"a","floor":1}'


def test_wrappers_do_not_hide_a_set_in_a_key() -> None:
    for type_ in spellings(frozenset[str]):
        assert writes_sets(serde_for(type_))


class Float64(float):
    """A subclass of `float`, like the result of `numpy.mean`."""


@pytest.mark.parametrize(
    ("type_", "value", "encoded"),
    [
        (float, Float64(0.5), b"0.5"),
        (Float64, Float64(0.5), b"0.5"),
        (dict, {"means": [Float64(0.5)]}, b'{"means":[0.5]}'),
        (Dose, Dose.model_construct(mg=Float64(0.5)), b'{"mg":0.5}'),
    ],
)
def test_a_float_subclass_is_written_as_a_float(type_: Any, value: Any, encoded: bytes) -> None:
    assert exact_serializer(serde_for(type_))(value) == encoded


def test_nan_is_also_rejected_in_a_float_subclass() -> None:
    with pytest.raises(InvalidData, match="NaN"):
        serde_for(float).serialize(Float64(math.nan))


@pytest.mark.parametrize("schema", ['"double"', '["null", "string", "double"]'])
def test_avro_accepts_a_float_subclass(schema: str) -> None:
    serde = Avro(SchemaRegistry(f"mock://{uuid4()}"), schema, float)
    serde.register_blocking("means")
    assert serde.serialize(Float64(0.5)) == serde.serialize(0.5)
