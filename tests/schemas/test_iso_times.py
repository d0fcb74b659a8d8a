"""Tests that pass known instants, written in real-world styles, through every caller of the ISO 8601
parser."""

import io
from collections.abc import Callable
from datetime import UTC, date, datetime, time, timedelta, timezone
from random import Random
from typing import Any, NamedTuple

import pytest
import sqlalchemy as sa
from pyarrow import parquet

from ottla.client.schemas.avro_logical import encode_temporal
from ottla.client.serdes.invalid_data import InvalidData
from ottla.connect import ConnectError, DataError, Record, Schema, Type
from ottla.connect.connectors.fhir.cursor import parse_instant
from ottla.connect.connectors.object_storage.parquet import Parquet
from ottla.connect.connectors.object_storage.time_folders import time_in_field
from ottla.connect.connectors.postgres.transforms.event_router import EventRouter
from ottla.connect.connectors.sql.parameters import Binding
from ottla.connect.connectors.sql.source.fields import Fields
from ottla.connect.values.time_zones import LocalZone
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.records.scanning.times import parse_time
from ottla.schemas.avro.types import Type as AvroType
from ottla.schemas.iso_times import parse_iso_timestamp
from tests.support.seeded import blocks

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
MS = timedelta(milliseconds=1)

# A style is a format string for `written`. `CLOCKS` maps each style to its precision in milliseconds.
DAYS = ["{t:%Y-%m-%d}", "{t:%Y%m%d}", "{t:%G-W%V-%u}"]
WRONG_DAYS = [
    *("{t:%Y}", "{t:%Y%m}", "{t:%Y-%m}", "{t:%G-W%V}", "{t:%Y-%j}", "{t:%y-%m-%d}", "{t:%d-%m-%Y}"),
    *("{t:%d/%m/%Y}", "{t:%d.%m.%Y}", "{t:%d-%b-%y}", "{t:%Y%m%d%H}", "{t:%Y%m%d%H%M}", "{epoch_s}"),
    *("{t:%Y-%m-%d}{zone}", "{t:%Y%m%d%z}", "{t:%Y-%m}-32", "0000-00-00", "1770111200", ""),
]
CLOCKS = {
    "{t:%H:%M}": 60_000,
    "{t:%H%M}": 60_000,
    "{t:%H:%M:%S}": 1000,
    "{t:%H%M%S}": 1000,
    "{t:%H:%M:%S}.{ms}": 1,
    "{t:%H:%M:%S},{ms}": 1,
    "{t:%H%M%S}.{ms}": 1,
    "{t:%H:%M:%S.%f}": 1,
    "{t:%H:%M:%S.%f}0": 1,  # SQL Server
    "{t:%H:%M:%S.%f}000": 1,
}
WRONG_CLOCKS = [
    *("{t:%H.%M}", "{t:%H,%M}", "{t:%H.%M.%S}", "{t:%H:%M.%S}", "{t:%H%M.%S}", "{t:%H-%M}", "{t:%H-%M-%S}"),
    *("{t:%Hh%M}", "{t:%Hh}", "{t:%H:%M:%S}:{ms}", "{t:%H%M%S}{ms}", "{t:%H:%M%S}", "{t:%H:%M:%S}."),
    *("{t:%I:%M %p}", "{t:%I:%M:%S.%f %p}", "{t:%I:%M:%S.%f%p}", "{t:%H:%M:%S.%f} BC", "{t:%H:%M:%S.%f} CET"),
    *("24:00", "{t:%H}:60", "{t:%H:%M:%S}+01:75", "{t:%H:%M:%S}+01.30", "{t:%H:%M:%S}\n", "{t:%H:%M:%S}\0"),
]
SEPARATORS = ["T", "t", " ", "_"]
WRONG_SEPARATORS = ["", "-", "+", ":", ".", "0"]
ZONES = ["{zone}", "{t:%z}", " {zone}", " {t:%z}", "{zone}:00"]
UTC_ZONES = ["Z", " UTC", "+00", "-00:00"]

IN_UTC = LocalZone("db.timezone", "UTC")


def written(style: str, moment: datetime) -> str:
    return style.format(
        t=moment,
        ms=f"{moment.microsecond // 1000:03}",
        zone=moment.isoformat()[-6:],
        epoch_s=int(moment.timestamp()),
    )


def instant(random: Random) -> datetime:
    """Return an instant from 2002 to 2096. Its time zone is UTC in half of the cases."""
    offset = timedelta(minutes=random.choice([0, 0, 0, 0, -300, 60, 345, -210]))
    return (EPOCH + random.randrange(101 * 10**10, 4 * 10**12) * MS).astimezone(timezone(offset))


def rounded(moment: datetime, precision_ms: int) -> datetime:
    return moment - (moment - EPOCH) % (precision_ms * MS)


def sql_sink(column: object, text: str) -> str:
    binding = Binding(
        column="seen", sql_type=column, logical_type=None, is_event=False, dialect="postgresql", zone=IN_UTC
    )
    return str(binding.parameter(text))


def sql_source(column: object, text: str) -> Any:
    fields = Fields(
        dialect="sqlite", zone=IN_UTC, numeric_mapping="none", timestamp_granularity="connect_logical"
    )
    convert = fields.of(column).convert
    assert convert is not None
    return convert(text)


def avro(name: str, text: str) -> int:
    kind = "int" if name in ("date", "time-millis") else "long"
    return encode_temporal(text, AvroType(kind, attributes={"logicalType": name}), "$")


PARQUET = Parquet("none")
ZONED_ROW = Schema(Type.STRUCT, fields={"seen": Schema(Type.STRING, name="io.debezium.time.ZonedTimestamp")})
ROUTER = EventRouter(table_field_event_timestamp="seen")


def in_parquet(text: str) -> Any:
    _, part = PARQUET.rows(ZONED_ROW, [{"seen": text}])
    return parquet.read_table(io.BytesIO(PARQUET.content([part])))["seen"][0].as_py()


def in_outbox(text: str) -> datetime:
    row = {"id": "1", "aggregatetype": "bed", "aggregateid": "7", "payload": "{}", "seen": text}
    event = {"before": None, "after": row, "source": {}, "op": "c"}
    routed = ROUTER.apply(Record(topic="outbox", value=event))
    assert routed is not None
    assert routed.timestamp_ms is not None
    return EPOCH + routed.timestamp_ms * MS


class Caller(NamedTuple):
    read: Callable[[str], Any]
    error: type[Exception]
    needs_zone: bool = False
    """If false, the caller reads a timestamp without an offset as UTC."""

    def result(self, text: str) -> Any:
        """Return what the caller reads, or None if it reports an error."""
        try:
            return self.read(text)
        except self.error:
            return None


TIMESTAMP_CALLERS = {
    "SQL sink": Caller(
        lambda text: datetime.fromisoformat(sql_sink(sa.DateTime(timezone=True), text)), DataError
    ),
    "SQL source": Caller(lambda text: sql_source(sa.DateTime(), text), ValueError),
    "Avro": Caller(lambda text: EPOCH + avro("timestamp-millis", text) * MS, InvalidData, needs_zone=True),
    "time folders": Caller(lambda text: EPOCH + time_in_field({"seen": text}, "seen") * MS, DataError),
    "Parquet": Caller(in_parquet, DataError, needs_zone=True),
    "FHIR": Caller(parse_instant, ValueError, needs_zone=True),
    "outbox": Caller(in_outbox, ConnectError, needs_zone=True),
    "commands and console": Caller(lambda text: EPOCH + parse_time(text, 0, UTC) * MS, ReadRefused),
}
DATE_CALLERS = {
    "SQL sink": Caller(lambda text: date.fromisoformat(sql_sink(sa.Date(), text)), DataError),
    "SQL source": Caller(lambda text: sql_source(sa.Date(), text), ValueError),
    "Avro": Caller(lambda text: EPOCH.date() + timedelta(avro("date", text)), InvalidData),
}
TIME_CALLERS = {
    "SQL sink": Caller(lambda text: time.fromisoformat(sql_sink(sa.Time(), text)), DataError),
    "SQL source": Caller(lambda text: sql_source(sa.Time(), text), ValueError),
    "Avro": Caller(lambda text: (EPOCH + avro("time-millis", text) * MS).time(), InvalidData),
}
SEEDS = pytest.mark.parametrize("seed", blocks(5, quick=1))


@SEEDS
@pytest.mark.parametrize("name", TIMESTAMP_CALLERS)
def test_all_supported_timestamp_styles_parse_to_the_same_instant(name: str, seed: int) -> None:
    caller = TIMESTAMP_CALLERS[name]
    random = Random(seed)
    for clock, precision_ms in list(CLOCKS.items()) * 20:
        moment = instant(random)
        zone = random.choice(ZONES if moment.utcoffset() else [*ZONES, *UTC_ZONES, "", "", ""])
        text = written(random.choice(DAYS) + random.choice(SEPARATORS) + clock + zone, moment)

        expected = None if caller.needs_zone and not zone else rounded(moment, precision_ms)
        assert caller.result(text) == expected, text


@SEEDS
@pytest.mark.parametrize("name", TIMESTAMP_CALLERS)
def test_unsupported_timestamp_styles_are_rejected(name: str, seed: int) -> None:
    styles = [
        *WRONG_DAYS,
        *(f"{day}T{{t:%H:%M:%S}}" for day in WRONG_DAYS),
        *(f"{{t:%Y-%m-%d}} {clock}" for clock in WRONG_CLOCKS if not clock.endswith("\n")),
        *(f"{{t:%Y%m%d}}{separator}{{t:%H%M%S}}" for separator in WRONG_SEPARATORS),
        "{t:%Y%m%d%H%M%S.%f}",
    ]
    random = Random(seed)
    for style in styles * 3:
        for zone in ("", "Z", "{t:%z}", " {zone}"):
            text = written(style + zone, instant(random))
            assert TIMESTAMP_CALLERS[name].result(text) is None, text


@SEEDS
@pytest.mark.parametrize("name", DATE_CALLERS)
def test_a_date_is_either_parsed_correctly_or_rejected(name: str, seed: int) -> None:
    random = Random(seed)
    for style in [*DAYS, *WRONG_DAYS] * 20:
        moment = instant(random)
        text = written(style, moment)
        assert DATE_CALLERS[name].result(text) == (moment.date() if style in DAYS else None), text


@SEEDS
@pytest.mark.parametrize("name", TIME_CALLERS)
def test_a_time_of_day_is_either_parsed_correctly_or_rejected(name: str, seed: int) -> None:
    random = Random(seed)
    for style in [*CLOCKS, *WRONG_CLOCKS] * 20:
        moment = instant(random)
        text = written(style, moment)
        expected = rounded(moment, CLOCKS[style]).time() if style in CLOCKS else None
        assert TIME_CALLERS[name].result(text) == expected, text


@pytest.mark.parametrize("text", ["2026-02-11T21Z", "2026-02-11 22+01:00", "2026-02-11T16-0500"])
def test_a_timestamp_may_omit_the_minutes(text: str) -> None:
    assert parse_instant(text) == datetime(2026, 2, 11, 21, tzinfo=UTC)


def test_a_time_range_is_not_parsed_as_a_time_with_an_offset() -> None:
    with pytest.raises(ValueError, match="ISO 8601"):
        parse_iso_timestamp("2026-02-11 09:00-17:00")


@pytest.mark.parametrize("clock", ["00:00", "00:00:00", "00:00:00.000", "00:00:00Z"])
def test_a_date_column_accepts_a_date_exported_with_a_midnight_time(clock: str) -> None:
    assert sql_sink(sa.Date(), f"1980-05-17 {clock}") == "1980-05-17"


@pytest.mark.parametrize("clock", ["23:00", "00:00:01", "00:00:00.001"])
def test_a_date_column_rejects_any_other_time_of_day(clock: str) -> None:
    with pytest.raises(DataError, match="would drop the time of day"):
        sql_sink(sa.Date(), f"1980-05-17 {clock}")


def test_epoch_milliseconds_on_the_command_line_need_13_digits() -> None:
    assert parse_time("1770845415000", 0, UTC) == 1_770_845_415_000
    for text in ("202602112130", "20260211213015", "177084541500000"):
        with pytest.raises(ReadRefused):
            parse_time(text, 0, UTC)
