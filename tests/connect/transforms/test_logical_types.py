"""Tests that whatever drops, renames or converts a field applies its type first, for each logical type."""

from datetime import UTC, date, datetime, time
from decimal import Decimal

import pytest

from ottla.connect import ConnectError, DataError, Header, Record, Schema, Type
from ottla.connect.converters.json.converter import JsonConverter
from ottla.connect.converters.simple_header_converter import SimpleHeaderConverter
from ottla.connect.values.logical_types import _BY_SCHEMA_NAME, logical_type
from ottla.connect.values.plain_form import plain_value
from ottla.connect.values.type_header import KEY_HEADER, VALUE_HEADER, WHOLE, with_types
from tests.connect.transforms.typed_fields import (
    SAMPLES,
    SECONDS,
    Sample,
    change_event,
    each_sample,
    each_side,
    key_types,
    row,
    sample_of,
    transform,
    value_types,
)

DAY, BITS, LOCAL = sample_of("time.Date"), sample_of("data.Bits"), sample_of("time.MicroTimestamp")
CONVERT = "TimestampConverter$Value field=a"
INSTANTS = ("instant", "timestamp-text")
LOCAL_TIMESTAMPS = ("timestamp-ms", "timestamp-us", "timestamp-ns", "timestamp-iso")
OUTBOX = {
    name: Sample(Schema(Type.STRING), "7", "7") for name in ("id", "aggregatetype", "aggregateid", "payload")
}


def header_text(record: Record, name: str) -> str:
    (header,) = (header for header in record.headers if header.key == name)
    return SimpleHeaderConverter().serialize("t", header.schema, header.value).decode()


def same_text(text: str, sample: Sample) -> bool:
    """Return whether a string spells a sample. Java writes milliseconds that the plain form omits."""
    return text.replace(".000", "") == sample.text.replace(".000", "")


def test_the_samples_cover_every_logical_type():
    assert {sample.schema.name for sample in SAMPLES} >= _BY_SCHEMA_NAME.keys()


@each_side
@each_sample()
@pytest.mark.parametrize(
    ("steps", "name"),
    [
        (["ReplaceField$Value renames=a:b"], "b"),
        (["ReplaceField$Value renames=a:note,note:a"], "note"),
        (["ReplaceField$Value include=a"], "a"),
        (["ExtractField$Value field=a", "HoistField$Value field=b"], "b"),
        (["HoistField$Value field=b", "ExtractField$Value field=b"], "a"),
        (
            [
                "HoistField$Value field=b",
                "ExtractField$Value field=b.a field.syntax.version=V2",
                "HoistField$Value field=c",
            ],
            "c",
        ),
        (["InsertField$Value topic.field=b"], "a"),
        (["HeaderFrom$Value fields=note headers=h operation=move"], "a"),
        (["MaskField$Value fields=note", "Cast$Value spec=note:string"], "a"),
    ],
)
def test_a_moved_field_keeps_its_value_and_its_type(steps, name, sample, is_plain):
    record = row(is_plain, a=sample)
    moved = transform(record, *steps)
    assert moved.value[name] == record.value["a"]
    assert {field: kind for field, kind in value_types(moved).items() if kind != "string"} == {
        name: value_types(record)["a"]
    }


@each_side
@each_sample()
def test_a_field_keeps_its_type_as_a_key(sample, is_plain):
    record = with_types(row(is_plain, a=sample), KEY_HEADER, {"old": "date-text"})
    keyed = transform(record, "ValueToKey fields=a", "ReplaceField$Key renames=a:b")
    assert (keyed.key, key_types(keyed)) == ({"b": record.value["a"]}, {"b": value_types(record)["a"]})
    assert value_types(keyed) == value_types(record)


@each_side
def test_an_extracted_key_has_the_type_of_its_field(is_plain):
    record = row(is_plain, a=BITS)
    assert key_types(transform(record, "ValueToKey fields=a", "ExtractField$Key field=a")) == {WHOLE: "bits"}


@pytest.mark.parametrize(
    "step",
    [
        "ReplaceField$Value exclude=a",
        "ReplaceField$Value renames=note:a",
        "HeaderFrom$Value fields=a headers=h operation=move",
        "InsertField$Value topic.field=a",
        "ExtractField$Value field=note",
    ],
)
def test_a_field_that_is_gone_leaves_no_type_behind(step):
    changed = transform(row(True, a=BITS), step)
    assert VALUE_HEADER not in [header.key for header in changed.headers]


def test_a_new_key_does_not_inherit_the_type_of_the_old_one():
    record = with_types(
        Record(topic="t", key={"id": "1234"}, value={"id": "1234"}), KEY_HEADER, {"id": "bytes"}
    )
    assert key_types(transform(record, "ValueToKey fields=id")) == {}


def test_a_record_without_types_gets_none():
    record = Record(topic="t", value={"a": 1}, headers=(Header("h", "x"),))
    assert transform(record, "Cast$Value spec=a:string", "HoistField$Value field=b").headers == record.headers


@each_side
@each_sample("date", "time", "instant", "zoned", "decimal", "bits", "uuid", "period")
def test_flatten_keeps_a_typed_column_of_a_change_event_whole(sample, is_plain):
    record = row(is_plain, a=sample)
    flat = transform(
        change_event(record), "Flatten$Value delimiter=_", "ReplaceField$Value renames=after_a:b"
    )
    assert (flat.value["b"], value_types(flat)["b"]) == (record.value["a"], value_types(record)["a"])


@each_side
@pytest.mark.parametrize(
    ("step", "name"),
    [
        ("ExtractField$Value field=after", "a"),
        ("InsertField$Value topic.field=a", "a"),
        ("ExtractNewRecordState", "a"),
        ("ExtractNewRecordState add.fields=after.a:b", "__b"),
    ],
)
def test_the_columns_of_a_change_event_keep_their_types(step, name, is_plain):
    assert value_types(transform(change_event(row(is_plain, a=BITS)), step))[name] == "bits"


@each_side
@each_sample()
def test_cast_to_string_writes_what_a_field_means(sample, is_plain):
    record = row(is_plain, a=sample)
    if sample.text is None:
        with pytest.raises(DataError, match="does not support"):
            transform(record, "Cast$Value spec=a:string")
        return

    cast = transform(record, "Cast$Value spec=a:string")
    assert same_text(cast.value["a"], sample)
    assert value_types(cast)["a"] == "string"

    whole = transform(record, "ExtractField$Value field=a", "Cast$Value spec=string")
    assert (whole.value, value_types(whole)) == (cast.value["a"], {WHOLE: "string"})


@each_side
@each_sample("decimal")
def test_cast_reads_a_decimal_as_its_number(sample, is_plain):
    record = row(is_plain, a=sample)
    assert transform(record, "Cast$Value spec=a:float64").value["a"] == 61.5
    assert transform(record, "Cast$Value spec=a:int32 drop.fractions=true").value["a"] == 61
    with pytest.raises(DataError, match="fraction"):
        transform(record, "Cast$Value spec=a:int32")


@each_side
def test_cast_does_not_read_base64_as_a_number(is_plain):
    with pytest.raises(DataError, match="Bytes can only become a string"):
        transform(row(is_plain, a=BITS), "Cast$Value spec=a:int32")


def test_cast_to_an_integer_keeps_the_number_of_an_encoded_time():
    assert transform(row(False, a=LOCAL), "Cast$Value spec=a:int64").value["a"] == LOCAL.value
    with pytest.raises(DataError, match=r"TimestampConverter with target\.type=unix"):
        transform(row(True, a=LOCAL), "Cast$Value spec=a:int64")


def test_cast_converts_the_default_of_a_field_like_its_values():
    day = Sample(Schema(Type.INT32, name=DAY.schema.name, default=0), 1, None)
    cast = transform(row(False, a=day), "Cast$Value spec=a:string")
    assert cast.value_schema.fields["a"].default == "1970-01-01"


@each_side
@each_sample("date", "time", "instant", "zoned", "decimal", "bits", "uuid", "period", "duration", "year")
@pytest.mark.parametrize(
    "step",
    [
        "HeaderFrom$Value fields=a headers=h operation=move",
        "ExtractNewRecordState add.headers=after.a:h add.headers.prefix=",
        "EventRouter table.fields.additional.placement=a:header:h",
    ],
)
def test_a_header_spells_out_what_a_field_means(step, sample, is_plain):
    record = row(is_plain, a=sample, **OUTBOX)
    changed = transform(record if step.startswith("HeaderFrom") else change_event(record), step)
    assert same_text(header_text(changed, "h"), sample)


@each_side
@pytest.mark.parametrize("step", ["ExtractNewRecordState", "EventRouter route.topic.replacement=$0"])
def test_a_topic_is_named_after_a_date_and_not_its_number(step, is_plain):
    event = change_event(row(is_plain, a=DAY, **OUTBOX))
    assert transform(event, f"{step} route.by.field=a").topic == "2026-03-01"


@each_side
@each_sample("date", "time", "instant", "zoned", "decimal", "uuid", "period", "json", "year")
def test_a_masked_field_is_a_valid_value_of_its_type(sample, is_plain):
    if isinstance(sample.value, bytes) and not is_plain:
        with pytest.raises(DataError, match="Remove it with ReplaceField"):
            transform(row(is_plain, a=sample), "MaskField$Value fields=a")
        return

    record = row(is_plain, a=sample)
    masked = transform(record, "MaskField$Value fields=a")
    JsonConverter().serialize("t", masked.value_schema, masked.value)
    assert value_types(masked) == value_types(record)

    logical = logical_type(sample.schema)
    empty = {
        "date": "1970-01-01",
        "time": "00:00:00",
        "timestamp": "1970-01-01T00:00:00" + "Z" * (logical == "timestamp-text"),
        "instant": "1970-01-01T00:00:00Z",
        "zoned": "1970-01-01T00:00:00Z",
        "zonedtime": "00:00:00Z",
        "uuid": "00000000-0000-0000-0000-000000000000",
        "period": "PT0S",
        "json": "{}",
    }
    family = logical.partition("-")[0]
    assert str(plain_value(masked.value_schema, masked.value)["a"]) == empty.get(family, "0")


@each_side
@each_sample("decimal")
def test_a_decimal_is_masked_with_the_replacement_as_a_number(sample, is_plain):
    masked = transform(row(is_plain, a=sample), "MaskField$Value fields=a replacement=-1.5")
    assert Decimal(plain_value(masked.value_schema, masked.value)["a"]) == Decimal("-1.5")
    with pytest.raises(DataError, match="replacement to number"):
        transform(row(is_plain, a=sample), "MaskField$Value fields=a replacement=x")


@each_side
@pytest.mark.parametrize("name", ["data.Uuid", "data.Json", "time.ZonedTimestamp"])
def test_a_typed_string_that_is_replaced_becomes_a_plain_string(name, is_plain):
    masked = transform(row(is_plain, a=sample_of(name)), "MaskField$Value fields=a replacement=***")
    assert (masked.value["a"], value_types(masked)["a"]) == ("***", "string")


@each_sample("date", "time", "instant", "duration", "decimal")
def test_a_schema_that_loses_its_name_does_not_leave_an_encoded_value(sample):
    steps = "ExtractField$Value field=a", "SetSchemaMetadata$Value schema.name=Mine"
    renamed = transform(row(False, a=sample), *steps)
    if sample.schema.name.startswith("org.apache.kafka"):
        assert renamed.value == sample.value
    else:
        assert (renamed.value_schema.type, renamed.value) == (Type.STRING, sample.text)


@pytest.mark.parametrize("setting", ["schema.version=2", "schema.name=ottla.time.MicroInstant"])
def test_a_schema_that_keeps_a_logical_name_keeps_its_value(setting):
    renamed = transform(
        row(False, a=LOCAL), "ExtractField$Value field=a", f"SetSchemaMetadata$Value {setting}"
    )
    assert renamed.value == LOCAL.value


def converted(sample: Sample, is_plain: bool, settings: str) -> object:
    return transform(row(is_plain, a=sample), f"{CONVERT} {settings}").value["a"]


@each_side
@each_sample("time-")
@pytest.mark.parametrize("zone", ["", "timezone=Europe/Madrid"])
def test_a_time_of_day_stays_the_same_in_any_zone(sample, is_plain, zone):
    assert converted(sample, is_plain, f"target.type=string format=HH:mm {zone}") == "08:30"
    assert converted(sample, is_plain, f"target.type=Time {zone}") == time(8, 30)


@each_side
@pytest.mark.parametrize(
    ("name", "pattern", "text"), [("Time", "HH:mmXXX", "08:30Z"), ("ZonedTime", "HH:mm", "08:30")]
)
@pytest.mark.parametrize("zone", ["", "timezone=Europe/Madrid"])
def test_a_time_of_day_only_gains_or_loses_an_offset_in_utc(name, pattern, text, zone, is_plain):
    sample, settings = sample_of(f"time.{name}"), f"target.type=string format={pattern}"
    with pytest.raises(ConnectError, match="timezone=UTC") as error:
        converted(sample, is_plain, f"{settings} {zone}")
    assert not isinstance(error.value, DataError)
    assert converted(sample, is_plain, f"{settings} timezone=UTC") == text


@each_side
def test_a_time_of_day_keeps_its_offset_without_a_zone(is_plain):
    assert converted(sample_of("time.ZonedTime"), is_plain, "target.type=string format=HH:mmXXX") == "08:30Z"


@each_side
@each_sample("date")
@pytest.mark.parametrize("zone", ["", "timezone=America/Lima"])
def test_a_date_stays_the_same_in_any_zone(sample, is_plain, zone):
    assert converted(sample, is_plain, f"target.type=string format=dd/MM/yyyy {zone}") == "01/03/2026"
    assert converted(sample, is_plain, f"target.type=Date {zone}") == date(2026, 3, 1)


@each_side
@pytest.mark.parametrize(
    "sample",
    [sample_of("time.ZonedTimestamp"), *(s for s in SAMPLES if logical_type(s.schema).startswith(INSTANTS))],
    ids=lambda sample: sample.schema.name,
)
def test_an_instant_is_read_in_its_own_unit_and_written_in_the_zone(sample, is_plain):
    assert converted(sample, is_plain, "target.type=string format=HH:mm timezone=Europe/Madrid") == "09:30"
    assert converted(sample, is_plain, "target.type=unix unix.precision=seconds") == SECONDS


@each_side
@each_sample(*LOCAL_TIMESTAMPS)
def test_a_local_timestamp_needs_a_zone_only_to_become_an_instant(sample, is_plain):
    assert converted(sample, is_plain, "target.type=string format=dd_HH:mm") == "01_08:30"
    assert converted(sample, is_plain, "target.type=string format=dd_HH:mm timezone=UTC") == "01_08:30"
    in_madrid = converted(sample, is_plain, "target.type=Timestamp timezone=Europe/Madrid")
    assert in_madrid == datetime(2026, 3, 1, 7, 30, tzinfo=UTC)
    with pytest.raises(ConnectError, match="Set timezone"):
        converted(sample, is_plain, "target.type=Timestamp")


@each_side
@each_sample(*LOCAL_TIMESTAMPS)
@pytest.mark.parametrize(
    ("target", "in_madrid"),
    [("string format=HH:mm", "09:30"), ("Time", time(9, 30)), ("Date", date(2026, 3, 1))],
)
def test_a_zone_without_effect_stops_the_task_and_the_remedy_converts_utc(
    target, in_madrid, sample, is_plain
):
    step = f"{CONVERT} target.type={target} timezone=Europe/Madrid"
    with pytest.raises(ConnectError, match=r"no effect.*target\.type=Timestamp and timezone=UTC") as error:
        transform(row(is_plain, a=sample), step)
    assert not isinstance(error.value, DataError)

    from_utc = f"{CONVERT} target.type=Timestamp timezone=UTC"
    assert transform(row(is_plain, a=sample), from_utc, step).value["a"] == in_madrid


@each_side
@each_sample("duration", "period", "year", "bits", "point")
def test_a_field_that_is_no_point_in_time_is_not_converted_as_one(sample, is_plain):
    with pytest.raises(DataError, match="Field a: "):
        converted(sample, is_plain, "target.type=Timestamp format=yyyy timezone=UTC")


@each_side
@pytest.mark.parametrize(
    "sample",
    [
        DAY._replace(value=2**31 - 1),
        DAY._replace(value=3_000_000),
        LOCAL._replace(value=-(2**63)),
        sample_of("time.MicroTime")._replace(value=86_400 * 10**6),
    ],
)
def test_a_time_that_no_format_can_express_is_invalid_but_can_be_cast(sample, is_plain):
    with pytest.raises(DataError, match="Cast it to string"):
        converted(sample, is_plain, "target.type=string format=yyyy")
    assert isinstance(transform(row(is_plain, a=sample), "Cast$Value spec=a:string").value["a"], str)


@each_side
@pytest.mark.parametrize(("target", "logical"), [("string format=dd", "string"), ("Date", "date")])
@pytest.mark.parametrize("value", [DAY.value, None])
def test_a_converted_field_has_the_type_of_its_target_even_if_it_is_null(target, logical, value, is_plain):
    record = row(is_plain, a=DAY._replace(schema=DAY.schema.as_optional(), value=value))
    assert value_types(transform(record, f"{CONVERT} target.type={target}"))["a"] == logical


@each_side
def test_the_outbox_router_moves_each_type_with_its_column(is_plain):
    event = change_event(row(is_plain, **OUTBOX | {"aggregateid": DAY, "payload": BITS, "a": LOCAL}))
    types = value_types(event)

    routed = transform(event, "EventRouter")
    assert (key_types(routed), value_types(routed)) == ({WHOLE: types["aggregateid"]}, {WHOLE: "bits"})
    wrapped = transform(event, "EventRouter table.fields.additional.placement=a:envelope:b")
    assert value_types(wrapped) == {"payload": "bits", "b": types["a"]}


def routed_at(sample: Sample, is_plain: bool, setting: str = "table.field.event.timestamp=a") -> int:
    event = change_event(row(is_plain, a=sample, **OUTBOX))
    event = event.replace(value=event.value | {"ts_ms": 9}, timestamp_ms=7)
    return transform(event, f"EventRouter {setting}").timestamp_ms


@each_side
@pytest.mark.parametrize(
    "sample",
    [
        sample_of("time.ZonedTimestamp"),
        Sample(Schema(Type.INT64), SECONDS * 1000, None),
        *(sample for sample in SAMPLES if logical_type(sample.schema).startswith(INSTANTS)),
    ],
    ids=lambda sample: sample.schema.name,
)
def test_the_outbox_router_reads_an_instant_in_its_own_unit(sample, is_plain):
    assert routed_at(sample, is_plain) == SECONDS * 1000


@each_side
@each_sample("date", *LOCAL_TIMESTAMPS)
def test_the_outbox_router_stops_at_a_column_without_a_zone_until_the_setting_is_removed(sample, is_plain):
    with pytest.raises(ConnectError, match=r"no time zone.*Remove table\.field\.event\.timestamp") as error:
        routed_at(sample, is_plain)
    assert not isinstance(error.value, DataError)
    assert routed_at(sample, is_plain, setting="") == 7


@each_side
@each_sample("time-", "zonedtime", "duration", "year", "period")
def test_the_outbox_router_rejects_a_timestamp_column_without_a_date(sample, is_plain):
    with pytest.raises(DataError, match="does not hold a time"):
        routed_at(sample, is_plain)


@each_side
def test_an_event_keeps_the_timestamp_of_its_record_if_its_column_is_null(is_plain):
    assert routed_at(LOCAL._replace(value=None), is_plain) == 7
