import asyncio
import gzip
import json
import shutil
from datetime import UTC, date, datetime, time
from decimal import Decimal
from functools import reduce
from pathlib import Path
from typing import Any
from uuid import uuid4

import fastavro
import pytest
from pyarrow import parquet

from ottla.connect import (
    DATE_SCHEMA,
    TIME_SCHEMA,
    TIMESTAMP_SCHEMA,
    ConfigException,
    ConnectError,
    DataError,
    Schema,
    SinkRecord,
    Type,
    decimal_schema,
)
from ottla.connect.connectors.object_storage.formats import JsonLines
from ottla.connect.connectors.object_storage.sink import S3SinkConnector
from ottla.connect.converters.json.converter import JsonConverter
from ottla.testing import SinkDriver, check_sink
from tests.system.object_stores.amazon import BUCKET, SECRET, USER, Amazon

pytestmark = pytest.mark.integration

PARTITIONERS = "io.confluent.connect.storage.partitioner"
BY_FIELD = {"timestamp.extractor": "RecordField", "timestamp.field": "t"}
PARQUET = {
    "format.class": "io.confluent.connect.s3.format.parquet.ParquetFormat",
    "value.converter": "org.apache.kafka.connect.json.JsonConverter",
    "value.converter.schemas.enable": "true",
    "errors.tolerance": "all",
}
PULSE = Schema(Type.STRUCT, fields={"bpm": Schema(Type.INT32)})


def new_sink(folder: Path, keys: dict[str, Any]) -> SinkDriver:
    return SinkDriver(S3SinkConnector, {"store.folder": folder, "topics": "pulse"} | keys, timeout_ms=60_000)


def objects(folder: Path) -> dict[str, list[Any]]:
    root = folder / "topics/pulse"
    return {
        str(path.relative_to(root)): [json.loads(line) for line in path.read_bytes().splitlines()]
        for path in sorted(root.rglob("*.json"))
    }


def test_objects_are_closed_at_the_flush_size_and_on_flush(tmp_path: Path) -> None:
    with new_sink(tmp_path, {"flush.size": 2}) as sink:
        sink.write(0, 1, 2, "a\nb", {"bpm": 72})
        assert list(objects(tmp_path).values()) == [[0, 1], [2, "a\nb"]]
        sink.commit()
    assert objects(tmp_path)["partition=0/pulse+0+0000000004.json"] == [{"bpm": 72}]


@pytest.mark.parametrize(
    "value",
    [36.6, 1e-9, 1e21, float("nan"), 2**70, "\x1f\r\U0001f600", b"\xff", {1: 2}, Decimal("1.0"), None],
)
def test_schemaless_lines_match_the_json_converter_output(value: Any) -> None:
    values = [{"a": 1}, {"a": [{"b": value}]}]
    serialize = JsonConverter(schemas_enable=False).serialize
    _, rows = JsonLines(is_compressed=False).rows(None, values)
    assert rows == [serialize("pulse", None, each) for each in values]


def test_a_restart_at_any_step_creates_no_duplicates(tmp_path: Path) -> None:
    folders = []

    def prepare() -> dict[str, Any]:
        folders.append(tmp_path / uuid4().hex)
        return {"store.folder": folders[-1], "topics": "pulse", "flush.size": 1}

    check_sink(S3SinkConnector, prepare, [1, 2], lambda: [each for (each,) in objects(folders[-1]).values()])


def test_a_connector_that_lost_its_commits_overwrites_no_object_and_skips_no_record(tmp_path: Path) -> None:
    with new_sink(tmp_path, {"flush.size": 1}) as sink:
        sink.write(71)
    shutil.rmtree(tmp_path / "topics/_commits+")
    with (
        new_sink(tmp_path, {"flush.size": 1}) as sink,
        pytest.raises(ConnectError, match="won't be replaced"),
    ):
        sink.write(72)
    assert list(objects(tmp_path).values()) == [[71]]
    commit = max(tmp_path.rglob("*.commit"))
    assert json.loads(commit.read_bytes())["next_offset"] is None


def test_a_replay_is_idempotent_and_never_overwrites_another_record_at_the_same_offset(
    tmp_path: Path,
) -> None:
    async def replay(sink: SinkDriver, value: int) -> None:
        record = SinkRecord(
            topic="pulse",
            value=value,
            timestamp_ms=0,
            original_topic="pulse",
            original_partition=0,
            offset=0,
            is_replay=True,
        )
        await sink._caller.call(sink._sink.write, [record])

    with new_sink(tmp_path, {}) as sink:
        sink._run("replay", replay(sink, 71))
        sink._run("replay", replay(sink, 71))
        with pytest.raises(DataError, match="won't be replaced"):
            sink._run("replay", replay(sink, 72))
    assert list(objects(tmp_path).values()) == [[71]]


def test_a_late_record_goes_to_the_directory_for_its_timestamp(tmp_path: Path) -> None:
    times = [{"t": f"2026-01-02T{each}"} for each in ("03:10", "04:00", "03:59")]
    with new_sink(tmp_path, BY_FIELD | {"partitioner.class": f"{PARTITIONERS}.HourlyPartitioner"}) as sink:
        sink.write(*times)
        sink.commit()
    assert objects(tmp_path) == {
        "year=2026/month=01/day=02/hour=03/pulse+0+0000000000.json": times[::2],
        "year=2026/month=01/day=02/hour=04/pulse+0+0000000001.json": times[1:2],
    }


def test_an_object_spans_less_than_the_rotate_interval(tmp_path: Path) -> None:
    with new_sink(tmp_path, BY_FIELD | {"rotate.interval.ms": 10, "flush.size": 3}) as sink:
        sink.write(*({"t": each} for each in (0, 9, 10, 11, 12, 13, 30)))
    assert [[each["t"] for each in lines] for lines in objects(tmp_path).values()] == [
        [0, 9],
        [10, 11, 12],
        [13],
    ]


def test_lines_can_be_compressed(tmp_path: Path) -> None:
    with new_sink(tmp_path, {"s3.compression.type": "gzip", "topics.dir": "", "flush.size": 1}) as sink:
        sink.write(72)
    assert (
        gzip.decompress((tmp_path / "pulse/partition=0/pulse+0+0000000000.json.gz").read_bytes()) == b"72\n"
    )


def test_no_offset_is_stored_beyond_a_record_that_fails_the_task(tmp_path: Path) -> None:
    with new_sink(tmp_path, {"flush.size": 1}) as sink, pytest.raises(DataError, match="null"):
        sink.write(1, None, 2)
    assert list(objects(tmp_path).values()) == [[1]]


@pytest.mark.parametrize("keys", [{"behavior.on.null.values": "ignore"}, {"errors.tolerance": "all"}])
def test_null_values_can_be_skipped(tmp_path: Path, keys: dict[str, str]) -> None:
    with new_sink(tmp_path, keys) as sink:
        sink.write(1, None, 2)
        sink.commit()
    assert list(objects(tmp_path).values()) == [[1, 2]]


def test_a_transformed_topic_name_cannot_escape_the_directory(tmp_path: Path) -> None:
    router = {"type": "org.apache.kafka.connect.transforms.RegexRouter", "regex": ".*", "replacement": ".."}
    keys = {"transforms": "t"} | {f"transforms.t.{key}": value for key, value in router.items()}
    with new_sink(tmp_path, keys) as sink, pytest.raises(DataError, match="folder name"):
        sink.write(72)


def test_a_file_in_place_of_a_directory_fails_the_task(tmp_path: Path) -> None:
    with new_sink(tmp_path, {"flush.size": 1}) as sink:
        (tmp_path / "topics/pulse").touch()
        with pytest.raises(ConnectError, match="Not a directory"):
            sink.write(72)


def test_parquet_preserves_the_schema_types(tmp_path: Path) -> None:
    text = Schema(Type.STRING)
    columns: dict[str, tuple[Schema, Any]] = {
        "small": (Schema(Type.INT8), -7),
        "missing": (text.as_optional(), None),
        "scan": (Schema(Type.BYTES), b"\xff"),
        "dose": (decimal_schema(2), Decimal("61.50")),
        "day": (DATE_SCHEMA, date(2026, 1, 2)),
        "hour": (TIME_SCHEMA, time(3, 4)),
        "given": (TIMESTAMP_SCHEMA, datetime(2026, 1, 2, 3, 4, tzinfo=UTC)),
        "pulses": (Schema(Type.ARRAY, value_schema=PULSE), [{"bpm": 72}]),
        "tags": (Schema(Type.MAP, key_schema=text, value_schema=text), {"ward": "3"}),
    }
    value = {name: each for name, (_, each) in columns.items()}
    with new_sink(tmp_path, PARQUET | {"flush.size": 1}) as sink:
        sink.write(
            value, schema=Schema(Type.STRUCT, fields={name: each for name, (each, _) in columns.items()})
        )
    table = parquet.ParquetFile(
        tmp_path / "topics/pulse/partition=0/pulse+0+0000000000.snappy.parquet"
    ).read()
    assert table.to_pylist(maps_as_pydicts="strict") == [value]


def test_each_schema_gets_its_own_parquet_object_and_failed_records_are_omitted(tmp_path: Path) -> None:
    with new_sink(tmp_path, PARQUET) as sink:
        sink.write({"bpm": 70}, schema=PULSE)
        sink.write({"bpm": "high"}, schema=Schema(Type.STRUCT, fields={"bpm": Schema(Type.STRING)}))
        sink.write({"bpm": 71})
        sink.write({}, schema=Schema(Type.STRUCT))
        sink.write({"mg": Decimal(10**40)}, schema=Schema(Type.STRUCT, fields={"mg": decimal_schema(0)}))
        sink.write({"bpm": 72}, schema=PULSE)
        sink.commit()
        assert sink.failed_offsets == [2, 3, 4]
    tables = [parquet.ParquetFile(each).read().to_pydict() for each in sorted(tmp_path.rglob("*.parquet"))]
    assert tables == [{"bpm": [70, 72]}, {"bpm": ["high"]}]


@pytest.mark.parametrize(
    "column",
    [
        decimal_schema(-2),
        decimal_schema(39),
        reduce(lambda inner, _: Schema(Type.ARRAY, value_schema=inner), range(60), PULSE),
    ],
)
def test_a_type_that_parquet_does_not_support_affects_only_its_record(tmp_path: Path, column: Schema) -> None:
    with new_sink(tmp_path, PARQUET) as sink:
        sink.write({"dose": None}, schema=Schema(Type.STRUCT, fields={"dose": column.as_optional()}))
        sink.write({"bpm": 72}, schema=PULSE)
        assert sink.failed_offsets == [0]


@pytest.mark.parametrize(
    ("keys", "reason"),
    [
        ({"store.folder": "/data"}, "either"),
        ({"store.url": "file:///etc"}, "must have the form"),
        ({"store.url": "https://ana:private@host"}, "without credentials"),
        ({"aws.secret.access.key": "private"}, "Set both"),
        ({"topics.dir": "../up"}, "Each folder"),
        ({"timezone": "../etc"}, "name of a time zone"),
        ({"behavior.on.null.values": "write"}, "store.kafka.keys"),
        ({"partitioner.class": f"{PARTITIONERS}.TimeBasedPartitioner"}, "needs path.format"),
        ({"s3.sse.kms.key.id": "a"}, "aws:kms"),
    ],
)
def test_an_invalid_setting_value_is_rejected(keys: dict[str, str], reason: str) -> None:
    with pytest.raises(ConfigException, match=reason) as caught:
        S3SinkConnector.from_properties({"s3.bucket.name": "archive"} | keys)
    assert "private" not in str(caught.value)


def test_topics_with_the_longest_allowed_names_get_separate_objects(tmp_path: Path) -> None:
    topics = ["t" * 248 + each for each in "ab"]
    for topic in topics:
        with new_sink(tmp_path, {"topics": topic, "name": "архив" * 9, "flush.size": 1}) as sink:
            sink.write(topic)
    paths = sorted(tmp_path.rglob("*+0+0000000000.json"))
    assert [(path.parts[-3], json.loads(path.read_bytes())) for path in paths] == [(t, t) for t in topics]
    assert len(list(tmp_path.rglob("*.commit"))) == len(topics)


def test_a_directory_name_that_no_file_system_accepts_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(ConfigException, match="1 to 255"):
        S3SinkConnector.from_properties({"store.folder": str(tmp_path), "topics.dir": "d" * 256})


def test_a_string_of_epoch_milliseconds_is_not_mistaken_for_a_date(tmp_path: Path) -> None:
    with new_sink(tmp_path, BY_FIELD) as sink, pytest.raises(ConnectError, match="ISO 8601"):
        sink.write({"t": "1712011200000"})


FORMATS = "io.confluent.connect.s3.format"
WITH_HEADER = {
    "store.kafka.keys": True,
    "store.kafka.headers": True,
    "key.converter": "StringConverter",
    "transforms": "t",
    "transforms.t.type": "InsertHeader",
    "transforms.t.header": "unit",
    "transforms.t.value.literal": "mg",
}


def avro_objects(folder: Path) -> dict[str, list[Any]]:
    found = {}
    for path in folder.rglob("*.avro"):
        with path.open("rb") as file:
            found[f"{path.parent.name}/{path.name}"] = list(fastavro.reader(file))
    return found


@pytest.mark.parametrize("codec", ["null", "deflate", "snappy", "bzip2"])
def test_avro_objects_keep_their_types_and_have_one_schema(tmp_path: Path, codec: str) -> None:
    schema = Schema(Type.STRUCT, fields={"mg": decimal_schema(2), "day": DATE_SCHEMA.as_optional()})
    doses = [{"mg": Decimal("1.50"), "day": date(2026, 1, 2)}, {"mg": Decimal("-0.01"), "day": None}] * 501
    with new_sink(
        tmp_path, PARQUET | {"format.class": f"{FORMATS}.avro.AvroFormat", "avro.codec": codec}
    ) as sink:
        sink.write(*doses, schema=schema)
        sink.write(bytearray(b"a"), schema=Schema(Type.BYTES))
        sink.commit()
    assert sorted(avro_objects(tmp_path).values(), key=len) == [[b"a"], doses]


def test_keys_headers_and_tombstones_stay_aligned_with_the_values(tmp_path: Path) -> None:
    keys = WITH_HEADER | BY_FIELD | {"behavior.on.null.values": "write"}
    with new_sink(tmp_path, keys) as sink:
        for key, value in [("a", {"t": 1}), ("b", None), (None, {"t": 2}), ("c", {"t": 3})]:
            sink.write(value, key=key)
        sink.commit()
    headers = [{"key": "unit", "value": "mg"}]
    assert objects(tmp_path) | avro_objects(tmp_path) == {
        "partition=0/pulse+0+0000000000.json": [{"t": 1}, {"t": 2}, {"t": 3}],
        "partition=0/pulse+0+0000000000.keys.avro": ["a", None, "c"],
        "partition=0/pulse+0+0000000000.headers.avro": [headers] * 3,
        "tombstone/pulse+0+0000000001.keys.avro": ["b"],
        "tombstone/pulse+0+0000000001.headers.avro": [headers],
    }


def test_keys_and_headers_are_columns_in_parquet(tmp_path: Path) -> None:
    formats = dict.fromkeys(["keys.format.class", "headers.format.class"], PARQUET["format.class"])
    with new_sink(tmp_path, WITH_HEADER | formats | {"flush.size": 1}) as sink:
        sink.write(1, key="a")
    tables = [
        parquet.read_table(path, partitioning=None).to_pylist()
        for path in sorted(tmp_path.rglob("*.parquet"))
    ]
    assert tables == [[{"headers": [{"key": "unit", "value": "mg"}]}], [{"key": "a"}]]


def test_bytes_are_written_unchanged_with_their_separator(tmp_path: Path) -> None:
    keys = {"format.class": f"{FORMATS}.bytearray.ByteArrayFormat", "value.converter": "ByteArrayConverter"}
    with new_sink(tmp_path, keys | {"format.bytearray.separator": "\r\n", "flush.size": 2}) as sink:
        sink.write(b"\xff", b"b")
    assert next(tmp_path.rglob("*.bin")).read_bytes() == b"\xff\r\nb\r\n"


def test_a_field_value_cannot_escape_its_directory(tmp_path: Path) -> None:
    keys = {"partitioner.class": f"{PARTITIONERS}.FieldPartitioner", "partition.field.name": "ward,bed"}
    with new_sink(tmp_path, keys | {"flush.size": 1}) as sink:
        sink.write({"ward": "é/../#1", "bed": None})
    assert list(objects(tmp_path)) == ["ward=é%2F..%2F%231/bed=null/pulse+0+0000000000.json"]


def test_uploads_and_copies_request_encryption() -> None:
    async def publish(url: str) -> None:
        keys = {
            "s3.bucket.name": BUCKET,
            "store.url": url,
            "aws.access.key.id": USER,
            "aws.secret.access.key": SECRET,
        }
        store = S3SinkConnector.from_properties(
            keys | {"s3.ssea.name": "aws:kms", "s3.sse.kms.key.id": "k"}
        ).new_store()
        await store.put("a", b"1")
        await store.copy("a", "b")

    with Amazon() as amazon:
        asyncio.run(publish(amazon.url))
    writes = [request.headers for request in amazon.requests if request.action != "HeadObject"]
    assert [headers["x-amz-server-side-encryption-aws-kms-key-id"] for headers in writes] == ["k", "k"]


def test_parquet_supports_a_captured_timestamptz_and_a_plain_numeric(tmp_path: Path) -> None:
    zoned = Schema(Type.STRING, name="io.debezium.time.ZonedTimestamp", optional=True)
    parts = {"scale": Schema(Type.INT32), "value": Schema(Type.BYTES)}
    numeric = Schema(Type.STRUCT, name="io.debezium.data.VariableScaleDecimal", fields=parts, optional=True)
    fields = {"at": zoned, "mg": numeric, "times": Schema(Type.ARRAY, value_schema=zoned)}
    schema = Schema(Type.STRUCT, fields={"after": Schema(Type.STRUCT, fields=fields, optional=True)})
    row = {"at": "2026-01-02T04:04:05.000006+01:00", "mg": {"scale": 2, "value": b"\x7b"}, "times": [None]}
    too_large = row | {"mg": {"scale": 0, "value": (10**18).to_bytes(9)}}
    with new_sink(tmp_path, PARQUET) as sink:
        sink.write({"after": row}, {"after": None}, {"after": too_large}, schema=schema)
        sink.commit()
    [path] = tmp_path.rglob("*.parquet")
    expected = {"at": datetime(2026, 1, 2, 3, 4, 5, 6, UTC), "mg": Decimal("1.23"), "times": [None]}
    assert parquet.ParquetFile(path).read().to_pylist() == [{"after": expected}, {"after": None}]
    assert sink.failed_offsets == [2]


@pytest.mark.parametrize(
    ("text", "rounded"),
    [
        ("0.000033333333333333333333", "0.00003333333333333333"),  # 1 / 30000.0 in PostgreSQL
        ("-0.000000000000000000005", "-0.00000000000000000001"),
        ("123456789012345678.666666666666666666666", "123456789012345678.66666666666666666667"),
    ],
)
def test_parquet_rounds_a_plain_numeric_to_20_decimals(tmp_path: Path, text: str, rounded: str) -> None:
    parts = {"scale": Schema(Type.INT32), "value": Schema(Type.BYTES)}
    numeric = Schema(Type.STRUCT, name="io.debezium.data.VariableScaleDecimal", fields=parts)
    whole, fraction = text.split(".")
    value = {"scale": len(fraction), "value": int(whole + fraction).to_bytes(20, signed=True)}
    with new_sink(tmp_path, PARQUET) as sink:
        sink.write({"mg": value}, schema=Schema(Type.STRUCT, fields={"mg": numeric}))
        sink.commit()
    [path] = tmp_path.rglob("*.parquet")
    assert parquet.ParquetFile(path).read().to_pylist() == [{"mg": Decimal(rounded)}]


@pytest.mark.parametrize(
    ("text", "epoch_s"),
    [
        ("+10000-01-01T04:59:59.000000Z", 253_402_318_799),
        ("0000-12-31T23:00:00Z", -62_135_600_400),
        ("-0001-12-31T00:00:00Z", -62_167_305_600),
    ],
)
def test_parquet_accepts_a_timestamptz_in_any_year(tmp_path: Path, text: str, epoch_s: int) -> None:
    zoned = Schema(Type.STRING, name="io.debezium.time.ZonedTimestamp")
    with new_sink(tmp_path, PARQUET) as sink:
        sink.write({"at": text}, schema=Schema(Type.STRUCT, fields={"at": zoned}))
        sink.commit()
    [path] = tmp_path.rglob("*.parquet")
    assert parquet.ParquetFile(path).read()["at"][0].value == epoch_s * 1_000_000


def test_a_truststore_in_utf_16_names_the_encoding(tmp_path: Path) -> None:
    (tmp_path / "ca.pem").write_text("-----BEGIN CERTIFICATE-----\n", encoding="utf-16")
    keys = {"s3.bucket.name": "b", "ssl.truststore.location": str(tmp_path / "ca.pem")}
    with pytest.raises(ConfigException, match="Save it as UTF-8"):
        S3SinkConnector.from_properties(keys).new_store()
