"""Runs each reader on one record, and returns what its user then sees.

A reader looks at either the key or the value, so that a stop because of one doesn't hide the other.
"""

import io
import json
import re
from base64 import b64decode
from contextlib import redirect_stdout
from dataclasses import asdict, dataclass, field, is_dataclass, make_dataclass
from decimal import Decimal
from typing import Any
from urllib.parse import parse_qsl, unquote_to_bytes

import fastavro
import msgspec
from psycopg.types.json import set_json_loads
from pyarrow import parquet

from ottla.cli.main import run
from ottla.client import Topic
from ottla.client.schemas import Avro, SchemaRegistry
from ottla.connect import DataError, Sink
from ottla.connect.config.plugins import Plugins
from ottla.streams import App, TopologyTestDriver
from ottla.testing import SinkDriver
from tests.connect.connectors.hl7.samples import ack, control_id, receiver
from tests.system.meaning.facts import AsText, Facts, Hl7, Payload, as_text, is_anywhere_in
from tests.system.meaning.kept_schemas import WITHOUT_AVRO_TYPE, by_avro_schema, by_header, from_envelope
from tests.system.meaning.steps import chain_settings

_FORMATS = "io.confluent.connect.s3.format"


@dataclass(frozen=True)
class Reading:
    """A record on its way to a reader."""

    world: Any
    record: Any
    converter: str
    chain: list[dict]
    """The transformations for a sink."""
    facts: Facts
    part: str

    @property
    def expected(self):
        return getattr(self.facts, self.part)


@dataclass(frozen=True)
class Seen:
    """What a reader has seen, beside what it should have seen."""

    expected: object
    arrived: object
    timestamp_ms: int | None = None
    headers: dict | None = None


@dataclass(frozen=True)
class Reader:
    read: Any
    sink: str | None = None
    parts: tuple[str, ...] = field(default=("key", "value"))


def _json(data):
    return json.loads(data, parse_float=Decimal)


# --- Ottla's own readers -------------------------------------------------------------------------


def _declared(expected):
    """Return the type that a user would declare."""
    match expected:
        case dict():
            fields = [(name, _declared(item)) for name, item in expected.items()]
            return make_dataclass("Declared", fields)
        case list():
            return list[_declared(expected[0])]
        case AsText():
            return str
        case Payload():
            return bytes
        case Hl7():
            return dict
    return Any if expected is None else type(expected)


@dataclass(frozen=True)
class _JsonOf:
    """A serde for a value without fields. It is JSON all the same, so a text has quotes."""

    declared: Any

    def serialize(self, data):
        return msgspec.json.encode(data)

    def deserialize(self, data):
        return msgspec.json.decode(data, type=self.declared)


def _is_raw(reading):
    return reading.part == "value" and isinstance(reading.expected, Payload | bytes)


def _is_json_without_fields(reading, declared):
    if reading.part == "key":
        return declared is bytes and reading.converter == "default"  # such a key stays in Base64
    return not is_dataclass(declared) and not _is_raw(reading)


def _avro_schema(reading):
    schema_id = int.from_bytes(getattr(reading.record, reading.part)[1:5])
    return SchemaRegistry(reading.world.registry_url).find_blocking(schema_id).text


def _typed_topic(reading):
    declared = _declared(reading.expected)
    if reading.converter == "Avro":
        declared = Avro(SchemaRegistry(reading.world.registry_url), _avro_schema(reading), declared)
    elif _is_json_without_fields(reading, declared):
        declared = _JsonOf(declared)
    return Topic(reading.record.topic, **{reading.part: declared})


def _seen_in(reading, record):
    arrived = getattr(record, reading.part)
    if reading.converter == "JSON with schemas" and not is_dataclass(arrived):
        arrived = from_envelope(arrived if isinstance(arrived, dict) else _json(arrived))  # it takes anything
    headers = {name: record.header(name) for name, _ in record.headers}
    return Seen(
        reading.expected, asdict(arrived) if is_dataclass(arrived) else arrived, record.timestamp, headers
    )


def _produce(reading):
    world, record = reading.world, reading.record
    topic = world.kafka.topic(name=world.new_name())
    world.producer.send(
        topic, record.value, key=record.key, headers=record.headers, timestamp_ms=record.timestamp
    )
    return topic


def _consumer(reading):
    typed = _typed_topic(reading)
    topic = Topic(_produce(reading), key=typed.key, value=typed.value)
    return _seen_in(reading, reading.world.kafka.read(topic, 1)[0])


def _streams(reading):
    seen = []
    app = App("reader")
    app.stream(
        _typed_topic(reading), timestamp=lambda record: seen.append(record) or record.timestamp
    ).foreach(lambda *_: None)
    TopologyTestDriver(app).send_records([reading.record])
    return _seen_in(reading, seen[0])


def _tail(reading):
    world = reading.world
    command = ["tail", _produce(reading), world.kafka.bootstrap, "--json", "--no-follow"]
    with redirect_stdout(io.TextIOWrapper(io.BytesIO())) as output:
        assert run([*command, "--registry", world.registry_url]) == 0
        output.flush()
    line = _json(output.buffer.getvalue())

    expected, shown = reading.expected, line[reading.part]
    if reading.converter == "JSON with schemas":
        shown = from_envelope(shown)
    elif reading.converter == "Avro":
        schema = json.loads(_avro_schema(reading))
        shown = by_avro_schema(schema, shown, WITHOUT_AVRO_TYPE)
    elif reading.part == "key":
        shown = _key_by_header(line)
    elif isinstance(shown, str) and not _is_raw(reading):
        shown = _json(shown)
    return Seen(expected, shown, line["timestamp"])


def _key_by_header(line):
    """A key that isn't text keeps its encoded form, so its type header must be shown too."""
    key = line["key"]
    if line.get("keyFormat") == "binary":
        return int.from_bytes(b64decode(key))

    header = "".join(each["value"] for each in line["headers"] if each["name"] == "__ottla.key.types")
    types = dict(parse_qsl(header))
    if isinstance(key, str) and ("" in types or key.startswith('"')):
        key = _json(key)
    if isinstance(key, dict) and "" not in types:
        return {name: by_header(types.get(name), item) for name, item in key.items()}
    return by_header(types.get(""), key)


# --- sinks ---------------------------------------------------------------------------------------


def sink_class(name):
    return Plugins().find(Sink, name)


def _write(reading, sink, settings, *more_steps):
    settings |= chain_settings([*reading.chain, *more_steps])
    settings |= reading.world.converter_settings(reading.converter)
    with SinkDriver(
        sink_class(sink), {"topics": reading.record.topic, **settings}, timeout_ms=60_000
    ) as driver:
        driver.write_records([reading.record])
        driver.commit()
    if driver.failed_offsets:
        raise DataError("The record has become a dead letter.")


def _sql(reading):
    database = reading.world.reports
    table = reading.world.new_name()
    settings = {**database.jdbc_keys(), "auto.create": True, "table.name.format": table}
    expected = reading.facts.value
    steps = []
    if not isinstance(expected, dict):
        steps, expected = [{"type": "HoistField$Value", "field": "whole"}], {"whole": expected}
    elif "op" in expected and "after" in expected:
        expected = expected["after"]

    if reading.part == "key":
        is_struct = isinstance(reading.expected, dict)
        settings |= {"pk.mode": "record_key", "pk.fields": "" if is_struct else "key"}
        expected = reading.expected if is_struct else {"key": reading.expected}
    _write(reading, "JdbcSinkConnector", settings, *steps)

    with database.connect(autocommit=True) as connection:
        set_json_loads(_json, connection)
        cursor = connection.execute(f"select * from {table}")
        return Seen(
            expected,
            dict(zip((column.name for column in cursor.description), cursor.fetchone(), strict=True)),
        )


def _in_body(expected, body):
    """Return what a receiver makes of a body. It parses JSON, unless it expects text."""
    if isinstance(expected, dict | list | Hl7):
        return Seen(expected, _json(body))
    return (
        Seen(expected, body)
        if isinstance(expected, bytes | Payload)
        else Seen(as_text(expected), body.decode())
    )


def _http(reading):
    server = reading.world.web_server
    url = f"{server.url}/${{key}}" if reading.part == "key" else server.url
    _write(reading, "HttpSinkConnector", {"http.api.url": url})
    call = server.calls.pop()
    if reading.part == "key":
        return _in_body(reading.expected, unquote_to_bytes(call.path[1:]))
    return _in_body(reading.expected, call.body)


def _mqtt(reading):
    world = reading.world
    topic = "display/{key}" if reading.part == "key" else "display/all"
    settings = {"mqtt.server.uri": world.mosquitto.uri, "mqtt.topic": topic, "mqtt.retained.enabled": False}
    _write(reading, "MqttSinkConnector", settings)
    ((name, payload),) = world.display.receive(1)
    if reading.part == "key":
        return Seen(as_text(reading.expected), name.removeprefix("display/"))
    return _in_body(reading.expected, payload)


def _file(reading):
    """Read a line in Java's style, such as `{bed=7, visit={day=…}}`, by the names of its innermost fields."""

    def leaves(value):
        for name, item in value.items():
            if isinstance(item, dict):
                yield from leaves(item)
            elif not isinstance(item, list | None):
                yield name, item

    file = reading.world.new_directory() / "lines"
    _write(reading, "FileStreamSink", {"file": file})
    line = file.read_bytes().removesuffix(b"\n")
    expected = reading.expected
    if isinstance(expected, Hl7):
        return Seen(expected, line.decode())
    if not isinstance(expected, dict):
        return Seen(None, None) if isinstance(expected, list) else _in_body(expected, line)
    return Seen(as_text(dict(leaves(expected))), dict(re.findall(r"(\w+)=([^,{}]*)(?=[,}])", line.decode())))


def _archive(format_, extension, load):
    def read(reading):
        folder = reading.world.new_directory()
        is_key = reading.part == "key"
        settings = {"store.folder": folder, "store.kafka.keys": is_key}
        settings["keys.format.class" if is_key else "format.class"] = f"{_FORMATS}.{format_}"
        _write(reading, "S3SinkConnector", settings)

        files = folder.rglob(f"*[0-9]{'.keys' if is_key else ''}*.{extension}")
        (file,) = (file for file in files if "_commits" not in str(file) and (".keys" in file.name) == is_key)
        expected = reading.expected
        if isinstance(expected, Payload) and reading.converter != "default":
            expected = expected.data  # a schema says that these are bytes, so JSON has them in Base64
        arrived = load(file)
        if is_key and extension == "avro" and isinstance(arrived, str) and not isinstance(expected, str):
            return _in_body(expected, arrived.encode())  # Avro has a key without a schema as text
        return Seen(expected, arrived)

    return read


def _first_in_avro(file):
    with file.open("rb") as stream:
        reader = fastavro.reader(stream)
        return by_avro_schema(json.loads(reader.metadata["avro.schema"]), next(reader))


def _default_archive(reading):
    """Without any setting, the key must be somewhere in the archive."""
    folder = reading.world.new_directory()
    _write(reading, "S3SinkConnector", {"store.folder": folder})
    (file,) = (file for file in folder.rglob("*.json") if "_commits" not in str(file))
    return Seen(True, is_anywhere_in(reading.expected, _json(file.read_bytes())))


def _mllp(reading):
    received = []
    with receiver(lambda message: received.append(message) or ack(control_id(message))) as port:
        _write(reading, "MllpSink", {"host": "127.0.0.1", "port": port, "ack.request": False})
    return Seen(reading.expected, received[0].decode())


READERS = {
    "consumer": Reader(_consumer),
    "Streams": Reader(_streams),
    "tail": Reader(_tail),
    "SQL": Reader(_sql, "JdbcSinkConnector"),
    "HTTP": Reader(_http, "HttpSinkConnector"),
    "MQTT": Reader(_mqtt, "MqttSinkConnector"),
    "file": Reader(_file, "FileStreamSink", ("value",)),
    "MLLP": Reader(_mllp, "MllpSink", ("value",)),
    "S3": Reader(_default_archive, "S3SinkConnector", ("key",)),
    "S3 JSON": Reader(
        _archive("json.JsonFormat", "json", lambda file: _json(file.read_bytes())), "S3SinkConnector"
    ),
    "S3 Avro": Reader(_archive("avro.AvroFormat", "avro", _first_in_avro), "S3SinkConnector"),
    "S3 Parquet": Reader(
        _archive("parquet.ParquetFormat", "parquet", lambda file: parquet.read_table(file).to_pylist()[0]),
        "S3SinkConnector",
        ("value",),
    ),
}
