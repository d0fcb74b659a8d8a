"""Tests that a sink applies a record's type headers, and that outdated ones do no harm."""

from datetime import date
from decimal import Decimal

import pytest

from ottla.connect import DATE_SCHEMA, Schema, Type, decimal_schema
from ottla.connect.tasks.pipeline import StageError
from ottla.streams import App, Topic, TopologyTestDriver
from tests.connect.tasks.default_format import JSON, received, written
from tests.connect.tasks.running import Collector

ROW = Schema(Type.STRUCT, fields={"weight": decimal_schema(2), "born": DATE_SCHEMA})
ANA = {"value": {"weight": Decimal("61.50"), "born": date(1980, 5, 17)}, "value_schema": ROW}


class Exact(Collector):
    needs_exact_numbers = True


def rewritten(raw, **new):
    """Return the record that Streams writes after it has replaced the key or the value."""
    source, target = (Topic(name, key=bytes | None, value=bytes) for name in ("t", "out"))
    app = App("rewriter")
    changed = raw._replace(**new)
    app.stream(source).map(lambda *_: (changed.key, changed.value)).to(target)
    driver = TopologyTestDriver(app)
    driver.send_records([raw])
    return driver.read_records(target)[0]


def types_of(record):
    return {header.key: header.value for header in record.headers}


@pytest.mark.parametrize(
    "key", ["007", "7", "null", '"A-1"', '{"id":7}', "[1]", "\x01", 7, -2.5, True, {"id": "007"}, None]
)
def test_a_sink_gets_the_key_that_the_source_had(key):
    assert repr(received(written(key=key)).key) == repr(key)


@pytest.mark.parametrize("source", [None, JSON])
def test_a_key_with_a_logical_type_arrives_in_the_plain_form(source):
    assert received(written(source, key=date(1980, 5, 17), key_schema=DATE_SCHEMA)).key == "1980-05-17"
    assert received(written(source, key=Decimal("6.15"), key_schema=decimal_schema(2))).key == 6.15


@pytest.mark.parametrize("payload", ["007", "1e3", "7.50", "null", '"on"', "", " 7", "{broken"])
def test_a_value_of_bytes_is_not_parsed_as_a_number_or_a_string(payload):
    assert received(written(value=payload.encode())).value == payload


def test_a_value_of_bytes_has_fields_if_it_holds_a_json_object_and_else_stays_binary():
    assert received(written(value=b'{"bpm": 72}')).value == {"bpm": 72}
    assert received(written(value=b"\x00\xff")).value == b"\x00\xff"


@pytest.mark.parametrize("source", [None, JSON])
@pytest.mark.parametrize("reader", [None, JSON])
def test_a_sink_gets_the_plain_form_whichever_converter_wrote_the_row(source, reader):
    raw = written(source, **ANA)
    assert repr(received(raw, reader).value["weight"]) == "61.5"

    record = received(raw, reader, Exact)
    assert (str(record.value["weight"]), record.value["born"]) == ("61.50", "1980-05-17")
    assert types_of(record) == {"__ottla.value.types": "weight=decimal&born=date-text"}


@pytest.mark.parametrize("key", [b"12", b"007", b"A-1"])
@pytest.mark.parametrize("old", [{"key": 7}, {"key": date(1980, 5, 17), "key_schema": DATE_SCHEMA}])
def test_the_header_of_an_earlier_key_does_not_apply_to_a_new_one(old, key):
    raw = rewritten(written(**old, value=1), key=key)
    assert (received(raw).key, list(raw.headers)) == (key.decode(), [])


@pytest.mark.parametrize("fields", [{"key": 7, "value": b"007"}, {"key": "null", **ANA}])
@pytest.mark.parametrize("source", [None, JSON])
def test_streams_forwards_the_headers_of_what_it_has_not_changed(source, fields):
    raw = written(source, **fields)
    assert tuple(rewritten(raw).headers) == raw.headers


def test_a_header_reveals_nothing_about_the_key_or_the_value():
    assert written(key=7, value=b"007").headers == written(key=8, value=b"008").headers


@pytest.mark.parametrize("weight", ["high", "1234"])
@pytest.mark.parametrize("reader", [None, JSON])
def test_a_field_that_streams_has_replaced_is_not_decoded(reader, weight):
    raw = written(JSON, **ANA)
    replaced = rewritten(raw, value=b'{"weight":"%s","born":3789}' % weight.encode())
    assert received(replaced, reader).value == {"weight": weight, "born": "1980-05-17"}

    replaced = rewritten(raw, value=b'{"weight":"GAY=","born":1980}')
    assert received(replaced, reader).value == {"weight": 61.5, "born": 1980}


def test_a_row_that_streams_takes_from_a_change_event_keeps_its_types():
    row = b'{"weight":"GAY=","born":3789}'
    event = written(JSON, **ANA)._replace(value=b'{"op":"c","source":{},"before":null,"after":%s}' % row)
    assert received(rewritten(event, value=row)).value == {"weight": 61.5, "born": "1980-05-17"}


@pytest.mark.parametrize("converter", ["ByteArrayConverter", "JsonConverter", "StringConverter"])
def test_type_headers_do_not_depend_on_the_header_converter(converter):
    settings = {"header.converter": converter}
    assert written(settings, key=7).headers == written(key=7).headers
    assert received(written(key=7), settings).key == 7


def test_a_stored_type_header_in_json_still_applies():
    header = b'{"schema":{"type":"string"},"payload":"weight=decimal:2"}'
    raw = written(JSON, **ANA)._replace(headers=(("__ottla.value.types", header),))
    assert received(raw, {"header.converter": "JsonConverter"}).value["weight"] == 61.5


def test_a_value_that_a_sink_does_not_parse_keeps_its_header():
    record = received(written(JSON, **ANA), {"value.converter": "ByteArrayConverter"})
    assert types_of(record) == {"__ottla.value.types": "weight=decimal:2&born=date"}


@pytest.mark.parametrize(("data", "value"), [(b'"1234"', "1234"), (b"72", 72), (b'{"a":1}', {"a": 1})])
@pytest.mark.parametrize("old", [{"value": b"007"}, ANA])
def test_the_header_of_an_earlier_value_does_not_change_a_new_one(old, data, value):
    assert received(rewritten(written(**old), value=data)).value == value


def test_a_replaced_field_only_keeps_a_type_that_it_fits():
    record = received(written(**ANA)._replace(value=b'{"weight":"1234","born":3789}'))
    assert record.value == {"weight": "1234", "born": 3789}
    assert types_of(record) == {"__ottla.value.types": "weight=decimal"}


@pytest.mark.parametrize("source", [None, JSON])
def test_a_field_in_another_notation_has_no_type(source):
    row = b'{"weight":{"value":61.5,"unit":"kg"},"born":"17/05/1980"}'
    record = received(written(source, **ANA)._replace(value=row))
    assert record.value == {"weight": {"value": 61.5, "unit": "kg"}, "born": "17/05/1980"}
    assert types_of(record) == {}


def test_a_string_that_could_be_base64_or_a_number_needs_a_named_converter():
    raw = written(JSON, **ANA)
    assert received(raw._replace(value=b'{"weight":"12.34"}')).value == {"weight": "12.34"}

    ambiguous = written(JSON, **ANA | {"value": ANA["value"] | {"weight": Decimal("-26588.24")}})
    assert b'"1234"' in ambiguous.value
    with pytest.raises(StageError, match=r"Field weight: .* value.converter=JsonConverter"):
        received(ambiguous)
    assert received(ambiguous, JSON).value["weight"] == -26588.24


def test_a_decimal_key_whose_base64_has_only_digits_is_read():
    raw = written(key=Decimal("-5700.60"), key_schema=decimal_schema(2))
    assert (raw.key, received(raw).key) == (b'"9000"', -5700.6)


def test_a_number_that_streams_has_replaced_is_no_longer_rounded_to_32_bits():
    raw = written(value={"dose": 1.5})._replace(headers=(("__ottla.value.types", b"dose=float32"),))
    assert not rewritten(raw, value=b'{"dose":1234567.89}').headers


LOCAL, INSTANT, DAY = "2026-07-11T21:30:15.123", "2026-07-11T19:30:15+02:00", "2026-07-11"


@pytest.mark.parametrize(
    ("logical", "fitting", "others"),
    [
        ("timestamp-local", [LOCAL, "-infinity", "-0043-03-15T12:00:00"], [INSTANT, f"{LOCAL}Z", "08:30:00"]),
        ("time-local", ["08:30:00", "24:00:00.5"], ["08:30:00Z", LOCAL]),
        ("zoned", [INSTANT, f"{LOCAL}Z", "infinity"], [LOCAL, DAY]),
        ("zonedtime", ["08:30:00Z", "08:30:00-03:30"], ["08:30:00"]),
        ("date-text", [DAY, "+10000-01-01", "infinity"], [LOCAL, INSTANT]),
        ("timestamp-text", [LOCAL, INSTANT], ["soon"]),
    ],
)
def test_a_time_only_keeps_a_type_of_its_own_kind(logical, fitting, others):
    header = ("__ottla.value.types", f"at={logical}".encode())
    for text in fitting + others:
        record = received(written(value={"at": text})._replace(headers=(header,)))
        assert (record.value, bool(record.headers)) == ({"at": text}, text in fitting)
