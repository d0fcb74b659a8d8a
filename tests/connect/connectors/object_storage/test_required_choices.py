"""The sink asks for a choice where each default would lose a key or misfile a record."""

from pathlib import Path
from typing import Any

import pytest
from pyarrow import parquet

from ottla.connect import ConfigException, ConnectError, DataError, Schema, Type
from ottla.connect.connectors.object_storage.sink import S3SinkConnector
from tests.connect.connectors.object_storage.test_sink import (
    BY_FIELD,
    FORMATS,
    PARTITIONERS,
    avro_objects,
    new_sink,
    objects,
)

pytestmark = pytest.mark.integration

DAILY = {"partitioner.class": f"{PARTITIONERS}.DailyPartitioner"}
EVENT = {"op": "d", "source": {"table": "beds"}, "before": {"id": 7, "ward": "A"}, "after": None}
KEYS = ["A-1", None, "007", {"id": 7}, None]


@pytest.mark.parametrize(
    ("key", "value"),
    [
        (None, {"bpm": 150}),
        (None, 150),
        ("", {"bpm": 150}),
        ("A-1", {"patient": "A-1"}),
        ("A-1", {"subject": {"ids": ["B-2", "A-1"]}}),
        ("7", {"bed": 7}),
        (7, {"bed": "7"}),
        ({"id": 7}, {"bed": 7}),
        ({"id": 7, "ward": None}, {"id": 7}),
        ({"id": 7, "ward": "A"}, EVENT),
        ("A-1", "A-1"),
        ("A-1", "MSH|^~\\&|LAB\rPID|1||A-1^^^WARD"),
    ],
)
def test_a_record_whose_value_holds_its_key_needs_no_choice(tmp_path: Path, key: Any, value: Any) -> None:
    with new_sink(tmp_path, {"flush.size": 1}) as sink:
        sink.write(value, key=key)
    assert list(objects(tmp_path).values()) == [[value]]


def test_a_key_is_found_in_a_value_of_bytes(tmp_path: Path) -> None:
    converters = dict.fromkeys(["key.converter", "value.converter"], "ByteArrayConverter")
    with new_sink(tmp_path, converters | {"format.class": f"{FORMATS}.bytearray.ByteArrayFormat"}) as sink:
        sink.write(b'{"patient":"A-1"}', key=b"A-1")
        sink.commit()
    assert next(tmp_path.rglob("*.bin")).read_bytes() == b'{"patient":"A-1"}\n'


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("private", {"bpm": 150}),
        ("private", 150),
        ("007", {"bed": 7}),
        ("A-1", {"patient": "A-12"}),
        ("A-1", "PID|1||A-12"),
        ("01", {"seen": "2026-01-02"}),
        (1, {"is_alarm": True}),
        ({"id": 7}, {"id": 99}),
        ({"id": 7, "ward": "B"}, EVENT),
    ],
)
def test_a_key_that_would_be_lost_stops_even_a_tolerant_sink(tmp_path: Path, key: Any, value: Any) -> None:
    with (
        new_sink(tmp_path, {"flush.size": 1, "errors.tolerance": "all"}) as sink,
        pytest.raises(ConnectError, match=r"store\.kafka\.keys") as caught,
    ):
        sink.write(value, key=key)
    assert "private" not in str(caught.value)
    assert not objects(tmp_path)


def test_keys_can_be_dropped_on_purpose(tmp_path: Path) -> None:
    with new_sink(tmp_path, {"store.kafka.keys": False, "flush.size": 1}) as sink:
        sink.write({"bpm": 150}, key="A-1")
    assert list(objects(tmp_path).values()) == [[{"bpm": 150}]]


def test_an_ignored_tombstone_needs_no_choice(tmp_path: Path) -> None:
    with new_sink(tmp_path, {"behavior.on.null.values": "ignore"}) as sink:
        sink.write(None, key="A-1")
        sink.commit()
    assert not objects(tmp_path)


def store_keys(folder: Path, settings: dict[str, str]) -> None:
    with new_sink(folder, {"store.kafka.keys": True, **settings}) as sink:
        for bpm, key in enumerate(KEYS):
            sink.write({"bpm": bpm}, key=key)
        sink.commit()


def test_the_default_key_format_stores_text_null_and_schemaless_keys(tmp_path: Path) -> None:
    store_keys(tmp_path, {})
    assert list(avro_objects(tmp_path).values()) == [["A-1", None, "007", '{"id":7}', None]]
    assert list(objects(tmp_path).values()) == [[{"bpm": bpm} for bpm in range(len(KEYS))]]


def test_parquet_stores_text_null_and_schemaless_keys(tmp_path: Path) -> None:
    store_keys(tmp_path, {"keys.format.class": f"{FORMATS}.parquet.ParquetFormat"})
    [path] = tmp_path.rglob("*.parquet")
    assert parquet.ParquetFile(path).read()["key"].to_pylist() == ["A-1", None, "007", '{"id":7}', None]


def test_json_lines_store_text_null_and_schemaless_keys(tmp_path: Path) -> None:
    store_keys(tmp_path, {"keys.format.class": f"{FORMATS}.json.JsonFormat"})
    assert objects(tmp_path)["partition=0/pulse+0+0000000000.keys.json"] == KEYS


@pytest.mark.parametrize("name", ["DailyPartitioner", "HourlyPartitioner", "TimeBasedPartitioner"])
def test_a_time_partitioner_requires_an_extractor(name: str) -> None:
    settings = {"s3.bucket.name": "archive", "partitioner.class": f"{PARTITIONERS}.{name}"}
    settings |= {"path.format": "YYYY", "partition.duration.ms": "1000"}
    with pytest.raises(ConfigException, match=r"timestamp\.extractor"):
        S3SinkConnector.from_properties(settings)
    S3SinkConnector.from_properties(settings | {"timestamp.extractor": "Wallclock"})


def test_rotation_needs_no_extractor(tmp_path: Path) -> None:
    with new_sink(tmp_path, {"rotate.interval.ms": 60_000}) as sink:
        sink.write(71, 72)
        sink.commit()
    assert list(objects(tmp_path).values()) == [[71, 72]]


def test_a_time_in_seconds_stops_even_a_tolerant_sink(tmp_path: Path) -> None:
    with (
        new_sink(tmp_path, DAILY | BY_FIELD | {"errors.tolerance": "all"}) as sink,
        pytest.raises(ConnectError, match=r"unix\.precision=seconds") as caught,
    ):
        sink.write({"t": 1_767_323_045})
    assert not isinstance(caught.value, DataError)
    assert "1767323045" not in str(caught.value)


def test_the_remedy_for_a_time_in_seconds_files_it_under_its_own_day(tmp_path: Path) -> None:
    step = {"type": "TimestampConverter$Value", "field": "t", "target.type": "Timestamp"}
    step |= {"unix.precision": "seconds"}
    remedy = {"transforms": "s"} | {f"transforms.s.{name}": value for name, value in step.items()}
    with new_sink(tmp_path, DAILY | BY_FIELD | remedy | {"flush.size": 1}) as sink:
        sink.write({"t": 1_767_323_045})
    assert list(objects(tmp_path)) == ["year=2026/month=01/day=02/pulse+0+0000000000.json"]


@pytest.mark.parametrize("zone", ["UTC", "America/New_York", "Asia/Tokyo"])
@pytest.mark.parametrize(
    ("time", "schema"),
    [
        ("2026-01-02", Schema(Type.STRING)),
        ("2026-01-02T00:30", Schema(Type.STRING)),
        ("2026-01-02T23:30", Schema(Type.STRING)),
        ("2026-01-02T23:30Z", Schema(Type.STRING, name="io.debezium.time.IsoTimestamp")),
        (20_455, Schema(Type.INT32, name="io.debezium.time.Date")),
        (1_767_396_600_000, Schema(Type.INT64, name="io.debezium.time.Timestamp")),
        (1_767_312_000_000_000_001, Schema(Type.INT64, name="io.debezium.time.NanoTimestamp")),
    ],
)
def test_a_time_without_a_zone_is_filed_under_its_own_day(
    tmp_path: Path, time: Any, schema: Schema, zone: str
) -> None:
    settings = {"value.converter": "JsonConverter", "timezone": zone, "flush.size": 1}
    with new_sink(tmp_path, DAILY | BY_FIELD | settings) as sink:
        sink.write({"t": time}, schema=Schema(Type.STRUCT, fields={"t": schema}))
    assert list(objects(tmp_path)) == ["year=2026/month=01/day=02/pulse+0+0000000000.json"]
