"""Tests for serializing keys and values."""

from dataclasses import dataclass
from typing import Any

import pytest
from msgspec import Struct
from pydantic import BaseModel

from ottla.client.serdes.serde import nullable, serde_for
from ottla.client.topic import Topic


@dataclass
class Plain:
    pulse: int


class Fast(Struct):
    pulse: int


class Checked(BaseModel):
    pulse: int


@pytest.mark.parametrize(
    ("type_", "data", "encoded"),
    [
        (bytes, b"x", b"x"),
        (str, "ñ", b"\xc3\xb1"),
        (int, 5, bytes([0, 0, 0, 0, 0, 0, 0, 5])),
        (Plain, Plain(72), b'{"pulse":72}'),
        (Fast, Fast(72), b'{"pulse":72}'),
        (Checked, Checked(pulse=72), b'{"pulse":72}'),
        (dict, {"a": [1]}, b'{"a":[1]}'),
        (list[Plain], [Plain(72)], b'[{"pulse":72}]'),
        (int | str, "a", b'"a"'),
    ],
)
def test_data_survives_a_round_trip(type_: Any, data: Any, encoded: bytes) -> None:
    serde = serde_for(type_)
    assert serde.serialize(data) == encoded
    assert serde.deserialize(encoded) == data
    with pytest.raises(ValueError, match="null"):
        serde.deserialize(None)


@pytest.mark.parametrize("type_", [Plain, Fast, Checked])
def test_json_of_the_wrong_type_is_an_error(type_: Any) -> None:
    with pytest.raises(ValueError, match="pulse"):
        serde_for(type_).deserialize(b'{"pulse":"fast"}')


@pytest.mark.parametrize("type_", [bytes, str, int, Plain, Fast, Checked])
def test_data_of_another_type_is_rejected(type_: Any) -> None:
    with pytest.raises((TypeError, ValueError), match=r"float|model_type"):
        serde_for(type_).serialize(1.5)


def test_untyped_topics_accept_strings() -> None:
    assert Topic("a").serialize("ñ", "key") == (b"\xc3\xb1", b"key")  # type: ignore[arg-type]


def test_a_nullable_value_can_be_null() -> None:
    serde = nullable(int)
    assert (serde.serialize(None), serde.deserialize(None)) == (None, None)
    assert serde.deserialize(serde.serialize(7)) == 7


@pytest.mark.parametrize(("type_", "value"), [(int, 72), (str, "ana"), (list[int], [72]), (int | str, "ana")])
def test_an_optional_type_allows_null_and_keeps_its_format(type_: Any, value: Any) -> None:
    serde, data = serde_for(type_ | None), serde_for(type_).serialize(value)
    assert (serde.serialize(value), serde.serialize(None)) == (data, None)
    assert (serde.deserialize(data), serde.deserialize(None)) == (value, None)
