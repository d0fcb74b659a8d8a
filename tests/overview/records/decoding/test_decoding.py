"""Tests for decoding, searching and masking records."""

import json
import socket
import time
from decimal import Decimal
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.client.core.consumer.record import RawRecord
from ottla.client.schemas import SchemaRegistry
from ottla.client.schemas.as_json import from_json
from ottla.client.schemas.schema import ResolvedSchema
from ottla.client.serdes.schema_ids import VALUE_HEADER, id_prefix
from ottla.overview.records.decoding.decoding import Content, Decoder
from ottla.overview.records.decoding.display import format_full, format_preview, revealed_key
from ottla.overview.records.decoding.registered import Schemas
from ottla.overview.records.drafts import Draft, draft_of, encode, lossless_draft
from ottla.overview.records.export import format_json_line
from ottla.overview.records.masking.masking import DisplayMasks
from ottla.overview.records.masking.rules import MASK
from ottla.overview.records.matching.search import Matcher, Search
from ottla.overview.records.scanning.cursor import ReadRefused
from tests.client.logical_types import LOGICAL_TYPES, encoded
from tests.overview.records.topics import PLAIN, stored
from tests.schemas.hl7_samples import ANY_BYTES, admission

REGISTRY = SchemaRegistry("mock://overview-records")
PATIENT = {"type": "record", "name": "P", "fields": [{"name": "birth_date", "type": ["null", "string"]}]}
AVRO = ResolvedSchema(
    "AVRO",
    json.dumps({"type": "record", "name": "V", "fields": [{"name": "patient", "type": ["null", PATIENT]}]}),
)
PROTOBUF = ResolvedSchema(
    "PROTOBUF",
    'syntax = "proto3"; message V { P patient = 1; } message P { string birth_date = 1 [json_name = "b"]; }',
)
JSON_SCHEMA = ResolvedSchema("JSON", '{"type": "object"}')
RULES = "a, MSH, NTE, PID-5.1"


def registered(schema: ResolvedSchema, secret: str) -> bytes:
    id_ = REGISTRY.register_blocking(schema.kind, schema).number
    return id_prefix(id_) + from_json(schema, json.dumps({"patient": {"birth_date": secret}}).encode())


def masking(rules: str = RULES) -> Decoder:
    return Decoder(Schemas(REGISTRY), DisplayMasks({"t*": rules}).of("t"))


def finds(decoder: Decoder, record: RawRecord, **search: Any) -> bool:
    return bool(Matcher(Search(**search), decoder).matching([record]))


@pytest.mark.parametrize(
    ("data", "format_"),
    [(b' {"a": 1}', "JSON"), (b"{a", "text"), (b"", "text"), (admission(), "HL7"), (b"\xff\0", "binary")],
)
def test_the_format_is_recognized(data: bytes, format_: str) -> None:
    assert json.loads(format_json_line("t", PLAIN.show(stored(data))))["valueFormat"] == format_


@pytest.mark.parametrize("schema", [AVRO, PROTOBUF, JSON_SCHEMA], ids=lambda each: each.kind)
def test_data_with_a_schema_is_shown_and_searched_as_json(schema: ResolvedSchema) -> None:
    decoder, data = Decoder(Schemas(REGISTRY)), registered(schema, "May 1980")
    for record in (stored(data), stored(data[5:], **{VALUE_HEADER: data[:5]})):
        assert json.loads(format_json_line("t", decoder.show(record)))["value"] == {
            "patient": {"birth_date": "May 1980"}
        }
        for text in ('"birth_date": "may 1980"', "1980", "MAY", "patient"):
            assert finds(decoder, record, value=text)


@pytest.mark.parametrize(
    ("key", "shown"),
    [
        ("P-42\n", "P-42⏎"),
        ("P-42\r\n", "P-42\\u000d⏎"),
        (" P-42  ", "␣P-42␣␣"),
        ("P\t42", "P⇥42"),
        ("P-\u200b42\xa0", "P-\\u200b42\\u00a0"),
        ("José Muñoz", "José Muñoz"),
    ],
)
def test_invisible_characters_in_a_key_are_spelled_out(key: str, shown: str) -> None:
    assert format_preview(revealed_key(Content("text", key)), 50) == shown


@pytest.mark.parametrize(
    ("key", "shown"),
    [
        (Content("JSON", '{"id":"P-42"}\n'), '{"id":"P-42"}⏎'),
        (Content("JSON", '{"id":"P-\u200b42"}'), '{"id":"P-\\u200b42"}'),
        (Content("JSON", '{"id":"P-\\u200b42"}'), '{"id":"P-\\u200b42"}'),
        (Content("Avro", '"P-42\xa0"'), '"P-42\\u00a0"'),
        (Content("JSON", '{"name":"Jos\\u00e9"}'), '{"name": "José"}'),
    ],
)
def test_invisible_characters_in_a_json_key_are_spelled_out(key: Content, shown: str) -> None:
    assert format_preview(revealed_key(key), 50) == shown


def test_indentation_does_not_inflate_deeply_nested_json() -> None:
    value = PLAIN.value(stored(data := b'{"a":[' * 100 + b"1," * 1000 + b"1" + b"]}" * 100))
    assert value is not None
    assert format_full(value, 2**30) == (data.decode(), False)


def test_an_unavailable_registry_is_reported_as_the_reason() -> None:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        decoder = Decoder(Schemas(SchemaRegistry(f"http://127.0.0.1:{unused.getsockname()[1]}")))
        matcher = Matcher(Search("x"), decoder)
        matcher.matching([stored(id_prefix(number) + b"abcd") for number in range(1, 500)])
    assert matcher.notices == ["Some messages could not be searched. The schema registry is not responding."]


@pytest.mark.parametrize(
    ("record", "search", "is_found"),
    [
        (stored(b'{"n":"M\\u00fcller"}'), {"text": "MÜLLER"}, True),
        (stored(admission(name="Müller").decode().encode("latin-1")), {"text": "müller"}, True),
        (stored("Müller".encode("latin-1")), {"text": "müller"}, True),
        (stored(b"MSH|^~\\&|A\rPID|||1||M\xfcller\rno segment"), {"text": "müller"}, True),
        (stored(b'{"bed":7}'), {"value": '"bed": 7'}, True),
        (stored(b"a", key=b"Ana"), {"text": "ana"}, True),
        (stored(b"a", key=b"Ana"), {"value": "ana"}, False),
        (stored(None, key=(4711).to_bytes(8)), {"key": "4711"}, True),
        (stored(b"a", trace=b"x1"), {"text": "x1"}, True),
        (stored(b"a", trace=b"x1"), {"header": "trace"}, True),
        (stored(b"a", trace=b"x1", other=b"x2"), {"header": "trace=x2"}, False),
        (stored(b"a", key=b"b"), {"key": "b", "value": "c"}, False),
    ],
)
def test_a_search_matches_the_displayed_text(
    record: RawRecord, search: dict[str, str], is_found: bool
) -> None:
    assert finds(PLAIN, record, **search) == is_found


@pytest.mark.parametrize(
    ("rules", "data"),
    [("name", admission()), ("name", b"Doe")],
)
def test_a_value_is_hidden_if_no_rule_covers_its_format(rules: str, data: bytes) -> None:
    value = masking(rules).value(stored(data))
    assert value is not None
    assert (value.text, value.data) == (MASK, None)


def test_a_masked_key_is_not_searchable_and_its_size_is_hidden() -> None:
    record, decoder = stored(b"text", key=b"4711"), masking("*")
    assert decoder.show(record) == decoder.show(record._replace(key=b"1"))
    assert not finds(decoder, record, text="4711")


@given(st.binary(max_size=30) | ANY_BYTES, st.sampled_from([b"", b"\0\0\0\0\1", b"\0\0\0\0\2", b'{"a":"']))
@settings(max_examples=100)
def test_any_bytes_are_shown_without_control_characters(data: bytes, prefix: bytes) -> None:
    for decoder in (Decoder(Schemas(REGISTRY)), masking()):
        shown = decoder.show(record := stored(prefix + data, key=data, header=data))
        assert shown.value is not None
        assert not {"\x1b", "\r", "\0"} & set(
            format_preview(shown.value, 50) + format_full(shown.value, 50)[0]
        )
        json.loads(format_json_line("t", shown))
        finds(decoder, record, text="a")


def test_the_last_schema_id_header_wins() -> None:
    old, new = registered(PROTOBUF, "May"), registered(AVRO, "May")
    record = stored(new[5:])._replace(headers=((VALUE_HEADER, old[:5]), (VALUE_HEADER, new[:5])))
    assert finds(Decoder(Schemas(REGISTRY)), record, value='"birth_date": "may"')


NESTED = ResolvedSchema(
    "PROTOBUF",
    """syntax = "proto3"; import "google/protobuf/any.proto";
    message V {
      int32 secret = 1; int32 bed = 2; V one = 3; repeated V many = 4; map<string, V> named = 5;
      google.protobuf.Any packed = 6;
    }""",
)


def nested_record(fields: str) -> RawRecord:
    return stored(value_of(NESTED, from_json(NESTED, f"{{{fields}}}".encode())))


@pytest.mark.parametrize(
    "place", ["%s", '"one": {%s}', '"many": [{%s}]', '"named": {"a": {%s}}', '"packed": {"@type": "x/V", %s}']
)
def test_a_masked_protobuf_field_does_not_reveal_whether_it_is_set_to_the_default(place: str) -> None:
    default = masking("bed, one.bed, many.bed, named.a.bed, packed.bed").show(
        nested_record(place % '"secret": 0, "bed": 7')
    )
    other = masking("bed, one.bed, many.bed, named.a.bed, packed.bed").show(
        nested_record(place % '"secret": 1, "bed": 7')
    )
    assert b'"bed":7' in format_json_line("t", default)
    assert default == other


def test_protobuf_fields_are_shown_in_schema_order() -> None:
    line = format_json_line("t", Decoder(Schemas(REGISTRY)).show(nested_record('"bed": 7')))
    assert list(json.loads(line)["value"]) == ["secret", "bed", "many", "named"]


def test_a_corrupt_message_in_a_protobuf_any_is_reported() -> None:
    value = Decoder(Schemas(REGISTRY)).value(stored(value_of(NESTED, b"\0\x32\x08\x0a\3x/V\x12\1\xff")))
    assert value is not None
    assert value.problem == "It does not match its schema."


@pytest.mark.parametrize("part", [b"\n", b"\n ", b" ", b"{", b"{ ", b'"', b"\\", b"</", b"PID", b"MSH"])
def test_repeated_characters_do_not_slow_down_masking(part: bytes) -> None:
    text, began_s = "x" + (part * 20_000).decode() + "y<", time.process_time()
    for value in (admission().rstrip() + f"\rNTE|1||{text}\r".encode(), json.dumps({"a": text}).encode()):
        masking().show(stored(value))
    assert time.process_time() - began_s < 1


@pytest.mark.parametrize(
    ("schema", "name"),
    [
        (AVRO, "V"),
        (PROTOBUF, "V"),
        (JSON_SCHEMA, ""),
        (ResolvedSchema("JSON", "true"), ""),
        (ResolvedSchema("JSON", '{"title": "Admitted"}'), "Admitted"),
        (ResolvedSchema("JSON", '{"$ref": "#/$defs/Admitted", "$defs": {"Admitted": {}}}'), "Admitted"),
    ],
)
def test_data_with_a_schema_is_shown_with_its_type_name(schema: ResolvedSchema, name: str) -> None:
    value = masking().value(stored(registered(schema, "May 1980")))
    assert value is not None
    assert value.type_name == name


def with_field(type_: object) -> ResolvedSchema:
    return ResolvedSchema(
        "AVRO", json.dumps({"type": "record", "name": "V", "fields": [{"name": "a", "type": type_}]})
    )


def value_of(schema: ResolvedSchema, content: bytes) -> bytes:
    return id_prefix(REGISTRY.register_blocking(f"s{hash(schema.text)}", schema).number) + content


DECIMAL = {"type": "bytes", "logicalType": "decimal", "precision": 20, "scale": 2}
EVENTS: list[object] = [{"type": "record", "name": name, "fields": []} for name in ("Admitted", "Discharged")]
TWO_MESSAGES = ResolvedSchema(
    "PROTOBUF", 'syntax = "proto3"; message A { int32 n = 1; } message B { int32 n = 1; }'
)


@pytest.mark.parametrize(
    ("schema", "content", "format_"),
    [
        (with_field(EVENTS), b"\2", "schema"),
        (with_field(["float", "double"]), b"\2" + b"\x33" * 8, "schema"),
        (with_field(["string", "bytes"]), b"\2\2\xff", "schema"),
        (with_field(["null", DECIMAL]), b"\2\2\x80", "schema"),
        (TWO_MESSAGES, b"\0\x08\1", "schema"),
        (TWO_MESSAGES, b"\2\2\x08\1", "base64"),
        (TWO_MESSAGES, b"\0\x08\1\x10\1", "base64"),
    ],
)
def test_an_unedited_draft_encodes_to_the_original_value(
    schema: ResolvedSchema, content: bytes, format_: str
) -> None:
    value, schemas = value_of(schema, content), Schemas(REGISTRY)
    shown = Decoder(schemas).value(stored(value))
    draft = lossless_draft(draft_of(shown), shown, schemas)
    assert (draft.format, encode(draft, schemas)) == (format_, value)


@pytest.mark.parametrize("number", ['"12.50"', "12.5", "-1.28", "0", "123456789012345678.91"])
def test_a_decimal_is_written_shown_and_found_as_a_number(number: str) -> None:
    schemas, name = Schemas(REGISTRY), int.from_bytes(value_of(with_field(["null", DECIMAL]), b""))
    record = stored(encode(Draft("schema", f'{{"a": {number}}}', str(name)), schemas))
    expected, shown = format(Decimal(number.strip('"')), ".2f"), Decoder(schemas).value(record)
    assert shown is not None
    assert json.loads(shown.text) == {"a": expected}
    assert finds(Decoder(schemas), record, text=expected)


@pytest.mark.parametrize("number", ["1.005", "1e18", "1e999999999", '"NaN"', "true"])
def test_a_number_that_does_not_fit_a_decimal_is_rejected(number: str) -> None:
    name = int.from_bytes(value_of(with_field(DECIMAL), b""))
    with pytest.raises(ReadRefused, match="2 decimal places"):
        encode(Draft("schema", f'{{"a": {number}}}', str(name)), Schemas(REGISTRY))


@pytest.mark.parametrize(("type_", "datum", "object_", "text"), LOGICAL_TYPES)
def test_a_logical_type_is_displayed_as_such_and_round_trips_through_a_draft(
    type_: object, datum: object, object_: object, text: object
) -> None:
    schema, schemas = with_field(["null", type_]), Schemas(REGISTRY)
    value = value_of(schema, b"\2" + encoded(type_, datum))
    shown = Decoder(schemas).value(stored(value))
    assert shown is not None
    assert json.loads(shown.text) == {"a": text}
    draft = lossless_draft(draft_of(shown), shown, schemas)
    assert encode(draft, schemas) == value
    assert draft.format == "schema" or not isinstance(datum, int)


@pytest.mark.parametrize("text", ["2026-03-01T14:30:00", "2026-03-01T14:30:00.0001Z", "soon"])
def test_a_timestamp_without_a_zone_or_with_too_many_digits_is_rejected(text: str) -> None:
    name = int.from_bytes(value_of(with_field({"type": "long", "logicalType": "timestamp-millis"}), b""))
    with pytest.raises(ReadRefused, match=r"such as 1970-01-01T00:00:00\.000Z"):
        encode(Draft("schema", json.dumps({"a": text}), str(name)), Schemas(REGISTRY))


def test_a_json_line_contains_no_control_characters() -> None:
    line = format_json_line("t", PLAIN.show(stored('{"a": "\x9b2J"}'.encode())))
    assert (line.isascii(), json.loads(line)["value"]) == (True, {"a": "\x9b2J"})


def test_infinity_stays_a_number_in_a_masked_topic() -> None:
    shown = masking().value(stored(value_of(with_field(["null", "float"]), b"\2\0\0\x80\x7f")))
    assert draft_of(shown).text == '{"a":Infinity}'


def test_a_pattern_that_python_does_not_support_is_explained() -> None:
    name = int.from_bytes(value_of(ResolvedSchema("JSON", json.dumps({"pattern": r"\p{Unknown}"})), b""))
    with pytest.raises(ReadRefused, match="pattern"):
        encode(Draft("schema", '"a"', str(name)), Schemas(REGISTRY))


def test_a_protobuf_record_has_its_message_indexes_in_the_schema_id_header() -> None:
    data = registered(PROTOBUF, "May")
    record = stored(data[6:], **{VALUE_HEADER: data[:6]})
    assert finds(Decoder(Schemas(REGISTRY)), record, value='"birth_date": "may"')


def test_a_last_schema_id_header_that_is_null_hides_earlier_ones() -> None:
    old, new = registered(PROTOBUF, "May"), registered(AVRO, "May")
    record = stored(new)._replace(headers=((VALUE_HEADER, old[:6]), (VALUE_HEADER, None)))
    assert finds(Decoder(Schemas(REGISTRY)), record, value='"birth_date": "may"')
