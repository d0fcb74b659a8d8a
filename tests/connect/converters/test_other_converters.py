from datetime import UTC, datetime
from typing import Any

import pytest

from ottla.connect import ConfigException, DataError, Schema, Type
from ottla.connect.converters.number_converters import ShortConverter
from ottla.connect.converters.simple_header_converter import SimpleHeaderConverter
from ottla.connect.converters.string_converter import StringConverter


@pytest.mark.parametrize(
    "data", [b"12:30", b"1,2", b"[1] more", b"2024-13-45", pytest.param(b"[" * 5000, id="deep")]
)
def test_a_header_that_only_resembles_another_type_passes_through_unchanged(data: bytes) -> None:
    converter = SimpleHeaderConverter()
    assert converter.serialize("t", *converter.deserialize("t", data)) == data


@pytest.mark.parametrize(
    ("data", "kind", "value"),
    [(b"300", Type.INT16, 300), (b"0.1", Type.FLOAT32, 0.1), (b'{"a":[1]}', Type.MAP, {"a": [1]})],
)
def test_the_type_of_a_header_is_inferred(data: bytes, kind: Type, value: Any) -> None:
    schema, found = SimpleHeaderConverter().deserialize("t", data)
    assert schema is not None
    assert (schema.type, found) == (kind, value)


def test_a_header_that_is_not_text_is_read_as_bytes() -> None:
    assert SimpleHeaderConverter().deserialize("t", b"\xff\x00") == (Schema(Type.BYTES), b"\xff\x00")


def test_a_time_before_1970_keeps_its_day_in_a_header() -> None:
    born = datetime(1931, 3, 1, 8, tzinfo=UTC)
    assert SimpleHeaderConverter().serialize("t", None, born) == b"1931-03-01T08:00:00.000Z"


def test_a_struct_is_printed_as_in_java() -> None:
    schema = Schema(Type.STRUCT, fields={"bed": Schema(Type.INT8), "ok": Schema(Type.BOOLEAN)})
    assert StringConverter().serialize("t", schema, {"ok": True, "bed": 7}) == b"Struct{bed=7,ok=true}"


def test_passing_bytes_to_the_string_converter_suggests_the_right_converter() -> None:
    with pytest.raises(DataError, match="ByteArrayConverter"):
        StringConverter().serialize("t", None, b"x")


@pytest.mark.parametrize("name", ["UTF-9", "hex", "punycode"])
def test_an_unknown_character_set_is_rejected(name: str) -> None:
    with pytest.raises(ConfigException, match="Unsupported encoding"):
        StringConverter.from_properties({"converter.encoding": name})


def test_an_oversized_number_is_not_truncated() -> None:
    with pytest.raises(DataError, match="too large"):
        ShortConverter().serialize("t", None, 40_000)
