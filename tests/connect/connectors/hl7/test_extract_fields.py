"""ExtractHl7Fields converts HL7's dates and times."""

from datetime import UTC, date, datetime, timedelta, timezone
from random import Random
from zoneinfo import ZoneInfo

import pytest

from ottla.connect import ConfigException, DataError, Record
from ottla.connect.api.schema import DATE_SCHEMA, TIMESTAMP_SCHEMA
from ottla.connect.connectors.hl7.extract_fields import ExtractHl7Fields
from ottla.connect.connectors.hl7.set_field import SetHl7Field

FIELDS = ["seen:EVN-2", "born:PID-7", "patient:PID-3.1"]
TRANSFORM = ExtractHl7Fields(fields=FIELDS, timestamps=["seen"], dates=["born"], timezone="Europe/Madrid")
PRECISIONS = {
    8: timedelta(days=1),
    10: timedelta(hours=1),
    12: timedelta(minutes=1),
    14: timedelta(seconds=1),
    **{15 + digits: timedelta(microseconds=10 ** (6 - digits)) for digits in range(1, 7)},
}
"""The precision of a DTM value, by its length without the offset."""


def row(seen: str = "", born: str = "") -> Record:
    message = f"MSH|^~\\&|ADT\rEVN||{seen}\rPID|||20260211||||{born}\r"
    return TRANSFORM.apply(Record(topic="adt", value=message))


def test_every_precision_and_offset_format_yields_the_same_instant() -> None:
    random = Random(0)
    for length, precision in list(PRECISIONS.items()) * 20:
        local = datetime.min + random.randrange(1930 * 365, 2090 * 365) * timedelta(days=1)  # noqa: DTZ901
        local += random.randrange(timedelta(days=1) // precision) * precision
        digits = f"{local:%Y%m%d%H%M%S.%f}"[:length]
        for offset, zone in {
            "": ZoneInfo("Europe/Madrid"),
            "Z": UTC,
            "-0000": UTC,
            "-0500": timezone(timedelta(hours=-5)),
            "-05:00": timezone(timedelta(hours=-5)),
            "-0330": timezone(timedelta(minutes=-210)),
            "+1400": timezone(timedelta(hours=14)),
        }.items():
            value = row(digits + offset, digits + offset).value
            assert value["seen"] == local.replace(tzinfo=zone).astimezone(UTC), digits + offset
            assert value["born"] == local.date(), digits + offset


def test_only_the_listed_fields_change_their_type() -> None:
    record = row("20260211213015-0500^S", "19800203")
    seen = datetime(2026, 2, 12, 2, 30, 15, tzinfo=UTC)
    assert record.value == {"seen": seen, "born": date(1980, 2, 3), "patient": "20260211"}
    assert record.value_schema is not None
    assert record.value_schema.fields["seen"] == TIMESTAMP_SCHEMA.as_optional()
    assert record.value_schema.fields["born"] == DATE_SCHEMA.as_optional()


def test_empty_times_become_null() -> None:
    assert row('""', "").value == {"seen": None, "born": None, "patient": "20260211"}


def test_a_repeated_hour_is_its_first_occurrence_and_a_skipped_hour_is_rejected() -> None:
    assert row("202610250230").value["seen"] == datetime(2026, 10, 25, 0, 30, tzinfo=UTC)
    with pytest.raises(DataError, match="seen: The time doesn't exist"):
        row("202603290230")


@pytest.mark.parametrize("name", ["seen", "born"])
@pytest.mark.parametrize(
    "text",
    [
        *("1980", "198002", "198002-0500", "00000000", "19800230", "19801301", "198002031", "1980020324"),
        *("198002031260", "19800203123060", "198002031230.5", "19800203123015.", "19800203123015123"),
        *("19800203-2130", "19800203+0160", "19800203-05", "19800203 1230", "1980-02-03", "1770111299"),
        *("\u0661\u0669\u0668\u06600203", "unknown"),
    ],
)
def test_the_error_for_an_invalid_time_names_the_field_but_not_the_value(name: str, text: str) -> None:
    with pytest.raises(DataError, match=rf"field {name} \(") as error:
        row(**{name: text})
    assert text not in str(error.value)


def test_an_instant_before_the_year_1_is_rejected() -> None:
    with pytest.raises(DataError, match="field seen"):
        row("00010101+0100")


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"timestamps": "seen"}, "Set timezone"),
        ({"timestamps": "seen", "timezone": "Madrid"}, "Europe/Madrid"),
        ({"timestamps": "EVN-2", "timezone": "UTC"}, "timestamps lists EVN-2"),
        ({"dates": "birth"}, "dates lists birth"),
        ({"timestamps": "born", "dates": "born", "timezone": "UTC"}, "both list born"),
    ],
)
def test_inconsistent_settings_are_rejected(settings: dict[str, str], message: str) -> None:
    with pytest.raises(ConfigException, match=message):
        ExtractHl7Fields.from_properties({"fields": ",".join(FIELDS), **settings})


def test_dates_need_no_time_zone() -> None:
    transform = ExtractHl7Fields(fields=["born:PID-7"], dates=["born"])
    record = transform.apply(Record(topic="adt", value="MSH|^~\\&|ADT\rPID|||||||19800203\r"))
    assert record.value == {"born": date(1980, 2, 3)}


def extracted(path: str, field: str) -> object:
    record = Record(topic="results", value=f"MSH|^~\\&|LAB\rOBX|1|SN|||{field}\r")
    return ExtractHl7Fields(fields=[f"value:{path}"]).apply(record).value["value"]


@pytest.mark.parametrize(
    ("path", "field"),
    [("OBX-5", "^182"), ("OBX-5", "<^0.01"), ("OBX-5", "a~b"), ("OBX-5", "a&b"), ("OBX-5[2]", "a~<^0.01")],
)
def test_a_value_that_would_lose_a_part_is_rejected(path: str, field: str) -> None:
    with pytest.raises(DataError, match=r"OBX-5\.\* .* OBX-5(\[2\])?\.1"):
        extracted(path, field)


@pytest.mark.parametrize(
    ("path", "field", "value"),
    [
        ("OBX-5", "4.1^^~", "4.1"),
        ("OBX-5", "a\\S\\b", "a^b"),
        ("OBX-5.1", "<^0.01", "<"),
        ("OBX-5.*", "<^0.01", "<^0.01"),
        ("OBX-5[1]", "a~b", "a"),
        ("OBX[2]-5", "a^b", None),
        ("MSH-2", "", "^~\\&"),
    ],
)
def test_a_path_that_loses_nothing_or_names_its_part_is_read(
    path: str, field: str, value: str | None
) -> None:
    assert extracted(path, field) == value


@pytest.mark.parametrize("value", ["C:\\H\\scan.pdf", "\\\\Zlab\\out"])
def test_a_backslash_in_a_value_that_is_set_never_becomes_an_escape(value: str) -> None:
    record = Record(topic="results", value="MSH|^~\\&|LAB\rOBX|1\r")
    text = SetHl7Field(field="OBX-5", value=value).apply(record).value
    assert text.endswith("|" + value.replace("\\", "\\E\\") + "\r")
