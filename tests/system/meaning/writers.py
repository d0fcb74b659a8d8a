"""Turns a record into the bytes that Kafka would hold: as a source's task, a producer or Streams does."""

import json
from dataclasses import dataclass, make_dataclass
from datetime import date, datetime, time
from decimal import Decimal

from ottla.client import ConsumerRecord, Topic
from ottla.client.schemas import Avro, SchemaRegistry
from ottla.connect import Source
from ottla.streams import App, TopologyTestDriver
from ottla.testing import SourceDriver
from tests.system.meaning.facts import PATIENT, STAY, Facts
from tests.system.meaning.feeds import FEEDS
from tests.system.meaning.steps import chain_settings

_SENT_MS = 1_783_798_215_000
_AVRO_TYPES = {
    str: "string",
    int: "long",
    float: "double",
    bool: "boolean",
    bytes: "bytes",
    type(None): "null",
    Decimal: {"type": "bytes", "logicalType": "decimal", "precision": 22, "scale": 3},
    date: {"type": "int", "logicalType": "date"},
    time: {"type": "long", "logicalType": "time-micros"},
}
Stay = make_dataclass("Stay", [(name, type(item)) for name, item in STAY.items()])


@dataclass(frozen=True)
class SourceWriter:
    """Writes a record that a real source has emitted, with any converter and transformations."""

    name: str
    has_transformations = True
    converters = ("default", "JSON with schemas", "Avro")

    def facts(self, world):
        return world.run_once(FEEDS[self.name]).facts

    def write(self, world, converter, chain):
        fed = world.run_once(FEEDS[self.name])
        members = {"poll": lambda _: [fed.record]}
        if type(fed.source).type_headers is not Source.type_headers:
            members["type_headers"] = lambda _, record: fed.source.type_headers(record)

        to_own_topic = {"type": "RegexRouter", "regex": ".*", "replacement": world.new_name()}
        settings = chain_settings([*chain, to_own_topic], fed.settings) | world.converter_settings(converter)
        with SourceDriver(type("Replay", (Source,), members), settings) as driver:
            return driver.read_records(1)[0]


@dataclass(frozen=True)
class ProducerWriter:
    """Writes a dataclass, as a producer does."""

    name: str
    key: object
    has_transformations = False
    converters = ("default", "Avro")

    def facts(self, _):
        return Facts(self.key, STAY, range(_SENT_MS, _SENT_MS + 1))

    def write(self, world, converter, _):
        topic = Topic(world.new_name(), key=type(self.key), value=Stay)
        if converter == "Avro":
            registry = SchemaRegistry(world.registry_url)
            fields = [{"name": name, "type": _avro_type(item)} for name, item in STAY.items()]
            schema = json.dumps({"type": "record", "name": "Stay", "fields": fields})
            key = Avro(registry, json.dumps(_avro_type(self.key)), type(self.key))
            topic = Topic(topic.name, key=key, value=Avro(registry, schema, Stay))

        topic.register_blocking()
        value, key = topic.serialize(Stay(**STAY), self.key)
        return ConsumerRecord(topic.name, 0, 0, _SENT_MS, key, value)


@dataclass(frozen=True)
class StreamsWriter:
    """Replaces a source's key and value in Streams, which forwards the source's type headers."""

    name: str
    source: SourceWriter
    has_transformations = False
    converters = ("default",)
    _VALUE = {  # noqa: RUF012
        "weight": Decimal(1234),  # in JSON, this is "1234"
        "dose": 2.5,
        "born": 3789,
        "due": "after lunch",
        "bed": PATIENT,
        "stay": "first",
        "seen": STAY["admitted"],
    }

    def facts(self, world):
        return Facts("12", self._VALUE, self.source.facts(world).written_ms)

    def write(self, world, converter, _):
        old = self.source.write(world, converter, [])
        output = Topic(world.new_name(), key=str, value=dict)
        app = App("rewriter")
        app.stream(Topic(old.topic)).map(lambda *_: ("12", self._VALUE)).to(output)

        driver = TopologyTestDriver(app)
        driver.send_records([old])
        return driver.read_records(Topic(output.name))[0]


def _avro_type(item):
    if isinstance(item, datetime):
        return {
            "type": "long",
            "logicalType": "timestamp-micros" if item.tzinfo else "local-timestamp-micros",
        }
    return ["null", "string"] if item is None else _AVRO_TYPES[type(item)]


WRITERS = {
    writer.name: writer
    for writer in (
        *map(SourceWriter, FEEDS),
        ProducerWriter("producer", PATIENT),
        ProducerWriter("producer with key=int", 7),
        *(
            StreamsWriter(f"Streams after {name}", SourceWriter(name))
            for name in ("captured row", "MQTT digits", "generated")
        ),
    )
}
