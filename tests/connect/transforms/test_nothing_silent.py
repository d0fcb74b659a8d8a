"""Tests that transformations and converters never leak or change a value without an error."""

import json
from datetime import UTC, datetime
from decimal import Decimal

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from ottla.connect import (
    ConnectError,
    DataError,
    Schema,
    SourceRecord,
    Type,
    transforms,
)
from ottla.connect.converters.json.converter import JsonConverter
from ottla.connect.converters.simple_header_converter import SimpleHeaderConverter

PLUGINS = {plugin.class_name.rpartition(".")[2]: plugin for plugin in transforms.PLUGINS}
TEXT = Schema(Type.STRING)
CHANGE = {"before": None, "after": {"national_id": "123"}, "op": "c"}
each_mask = pytest.mark.parametrize(("kind", "key"), [("MaskField", "fields"), ("ReplaceField", "exclude")])


def apply(name, settings, value, schema=None):
    record = SourceRecord(topic="t", value=value, value_schema=schema)
    return PLUGINS[name].from_properties(settings).apply(record)


@each_mask
@pytest.mark.parametrize("schema", [None, Schema(Type.STRUCT, fields={"national_id": TEXT})])
def test_a_misspelt_field_fails_instead_of_leaking(kind, key, schema):
    with pytest.raises(ConnectError, match=r"no field nationalid.*optional\.fields") as error:
        apply(f"{kind}$Value", {key: "nationalid"}, {"national_id": "123"}, schema)
    assert "123" not in str(error.value)


@each_mask
def test_the_error_for_a_change_event_names_the_capture_masks(kind, key):
    with pytest.raises(ConnectError, match=r"column\.exclude\.list"):
        apply(f"{kind}$Value", {key: "national_id"}, CHANGE)


@each_mask
@pytest.mark.parametrize(
    "value", [None, {"id": None}, {"id": "1", "phone": "2"}, {"id": "1", "contact": {"id": "2"}}]
)
def test_tombstones_nulls_rare_fields_and_nested_namesakes_pass(kind, key, value):
    result = apply(f"{kind}$Value", {key: "id,phone", "optional.fields": "phone"}, value).value
    assert not result or not (result.get("id") or result.get("phone"))


@each_mask
@pytest.mark.parametrize(("value", "schema"), [('{"id": "1"}', TEXT), (b"id", None), ([{"id": "1"}], None)])
def test_a_source_cannot_tolerate_a_value_without_fields(kind, key, value, schema):
    with pytest.raises(ConnectError, match="no fields to hide") as error:
        apply(f"{kind}$Value", {key: "id"}, value, schema)
    assert not isinstance(error.value, DataError)


@pytest.mark.parametrize(("texts", "expected"), [("true T Yes y 1", True), ("FALSE f no N 0", False)])
def test_cast_reads_the_usual_flags(texts, expected):
    assert {apply("Cast$Value", {"spec": "boolean"}, text).value for text in texts.split()} == {expected}


@pytest.mark.parametrize(
    ("number", "target"),
    [
        (300, "int8"),
        (2**31, "int32"),
        (-3e9, "int32"),
        (float("nan"), "int64"),
        (Decimal("1e999999"), "int64"),
        (1e39, "float32"),
        (10**400, "float64"),
        (0.5, "boolean"),
    ],
    ids=lambda value: str(value)[:10],
)
def test_cast_rejects_a_number_that_its_target_cannot_hold(number, target):
    with pytest.raises(DataError, match="doesn't fit"):
        apply("Cast$Value", {"spec": target}, number)


@pytest.mark.parametrize(
    ("number", "target", "expected"),
    [
        (-128, "int8", -128),
        (127.0, "int8", 127),
        (Decimal("12.00"), "int8", 12),
        (2, "boolean", True),
        (float("inf"), "float32", float("inf")),
    ],
)
def test_cast_keeps_a_number_that_fits(number, target, expected):
    assert apply("Cast$Value", {"spec": target}, number).value == expected


@pytest.mark.parametrize(("dose", "whole"), [(0.5, 0), (-127.9, -127), (Decimal("1.25"), 1)])
def test_cast_drops_a_fraction_only_on_request(dose, whole):
    with pytest.raises(DataError, match=r"drop\.fractions=true"):
        apply("Cast$Value", {"spec": "dose:int8"}, {"dose": dose})
    assert apply("Cast$Value", {"spec": "int8", "drop.fractions": "true"}, dose).value == whole


def two_digit_year(years_ahead, **settings):
    text = f"01/{(datetime.now(UTC).year + years_ahead) % 100:02}"
    settings = {"format": "MM/yy", "target.type": "Date"} | {
        key.replace("_", "."): str(value) for key, value in settings.items()
    }
    return apply("TimestampConverter$Value", settings, text).value.year - datetime.now(UTC).year


@pytest.mark.parametrize("years_ahead", [-80, -1, 0, 1])
def test_a_two_digit_year_in_the_past_or_next_year_needs_no_choice(years_ahead):
    assert two_digit_year(years_ahead) == years_ahead


@pytest.mark.parametrize("years_ahead", [2, 19])
def test_a_two_digit_year_that_could_be_a_birth_or_an_expiry_needs_a_choice(years_ahead):
    with pytest.raises(DataError, match=r"two\.digit\.years\.ahead"):
        two_digit_year(years_ahead)
    assert two_digit_year(years_ahead, two_digit_years_ahead=0) == years_ahead - 100
    assert two_digit_year(years_ahead, two_digit_years_ahead=19) == years_ahead


@pytest.mark.parametrize("text", ["1234567890123456.78", "0.12345678901234567891", "1e400", "1e-400"])
@pytest.mark.parametrize("envelope", ["%s", '{"schema": null, "payload": %s}'])
def test_a_number_without_a_schema_keeps_the_digits_that_a_float_would_lose(text, envelope):
    converter = JsonConverter.from_properties({"schemas.enable": str(envelope != "%s")})
    _, value = converter.deserialize("t", (envelope % f'{{"a": [{text}]}}').encode())
    assert value == {"a": [Decimal(text)]}


@given(st.floats(allow_nan=False, allow_infinity=False), st.sampled_from(["%r", "%.16e", "%.15e", "%.3e"]))
def test_a_float_without_a_schema_stays_a_float_however_it_was_printed(number, form):
    assume(abs(number) < 1e308)
    converter = JsonConverter.from_properties({"schemas.enable": "false"})
    _, value = converter.deserialize("t", (form % number).encode())
    assert (type(value), value) == (float, float(form % number))


@pytest.mark.parametrize(("text", "advice"), [("", "csv.null.field.indicator"), ("17 ene 1980", "English")])
def test_an_unreadable_date_names_its_cause(text, advice):
    with pytest.raises(DataError, match=advice):
        apply("TimestampConverter$Value", {"format": "dd MMM yyyy", "target.type": "Date"}, text)


@pytest.mark.parametrize("text", ["", "U", "sí", "2", "unknown"])
def test_cast_rejects_any_other_text_as_a_boolean(text):
    with pytest.raises(DataError, match="yes"):
        apply("Cast$Value", {"spec": "boolean"}, text)


@pytest.mark.parametrize(
    "text", ["007", "+34600", "1.50", "1e3", " 7", "null", "[007]", '{"a": [1.10]}', "12345678.12345678"]
)
def test_a_header_keeps_its_text(text):
    converter = SimpleHeaderConverter()
    assert converter.deserialize("t", text.encode()) == (TEXT, text)


def test_an_inserted_header_keeps_its_text():
    assert apply("InsertHeader", {"header": "h", "value.literal": "007"}, None).headers[0].value == "007"


@pytest.mark.parametrize(("text", "value"), [("7", 7), ("true", True), ("1.5", 1.5), ("[1,2]", [1, 2])])
def test_a_header_that_prints_back_the_same_gets_its_type(text, value):
    assert SimpleHeaderConverter().deserialize("t", text.encode())[1] == value


@given(st.text('0123456789.-+eE[]{}",:\\ TZnul'))
def test_any_header_survives_a_round_trip(text):
    converter = SimpleHeaderConverter()
    assert converter.serialize("t", *converter.deserialize("t", text.encode())) == text.encode()


FLAG = Schema(Type.BOOLEAN, optional=True, default=False)
PATIENT = Schema(
    Type.STRUCT, fields={"allergic": FLAG, "absent": FLAG, "required": Schema(Type.BOOLEAN, default=True)}
)
GIVEN = {"allergic": None, "required": None}
KEPT = {"allergic": None, "absent": False, "required": True}


def test_json_keeps_an_explicit_null_and_gives_an_absent_field_its_default():
    converter = JsonConverter()
    envelope = json.loads(converter.serialize("t", PATIENT, GIVEN))
    assert envelope["payload"] == KEPT
    assert converter.deserialize("t", json.dumps(envelope | {"payload": GIVEN}).encode())[1] == KEPT


@pytest.mark.parametrize(
    ("name", "settings"),
    [("Flatten$Value", {}), ("Cast$Value", {"spec": "absent:boolean"}), ("ReplaceField$Value", {})],
)
def test_transformations_keep_an_explicit_null(name, settings):
    assert apply(name, settings, GIVEN, PATIENT).value == KEPT


@pytest.mark.parametrize("field", KEPT)
def test_an_extracted_field_keeps_an_explicit_null(field):
    assert apply("ExtractField$Value", {"field": field}, GIVEN, PATIENT).value is KEPT[field]


def test_nulls_are_replaced_on_request():
    converter = JsonConverter(replace_null_with_default=True, schemas_enable=False)
    assert json.loads(converter.serialize("t", PATIENT, GIVEN))["allergic"] is False
