"""Tests that cross-topic searches agree with a brute-force scan for all formats, transactions and masks."""

import json
from collections.abc import Iterator
from functools import partial
from random import Random
from typing import NamedTuple

import pytest

from ottla.client.blocking import Producer
from ottla.client.connecting.cluster import Cluster
from ottla.client.schemas.as_json import from_json
from ottla.client.schemas.schema import ResolvedSchema
from ottla.client.serdes.schema_ids import id_prefix
from ottla.console.rendering.message_rows import all_fields, key_term, rows_of
from ottla.overview.records.decoding.registered import Schemas
from ottla.overview.records.masking.masking import DisplayMasks
from ottla.overview.records.matching.search import Condition, Matcher, Search
from ottla.overview.records.scanning.cursor import TimelineCursor
from ottla.overview.records.scanning.opening import Selection
from ottla.overview.records.timeline import Timeline
from ottla.overview.records.topic_patterns import resolve_topics
from ottla.schemas.hl7.json_form import to_json
from ottla.schemas.hl7.message import Message
from ottla.testing import Kafka, broker
from tests.overview.records.decoding.test_decoding import REGISTRY
from tests.overview.records.masking.test_shown_fields import showing
from tests.overview.records.matching.test_exact_matches import avro
from tests.overview.records.matching.test_words import envelope
from tests.overview.records.topics import T0, stored, with_cluster
from tests.support.seeded import EFFORT

pytestmark = pytest.mark.integration

_WORDS = ["p1", "p10", "P1", "ü&2"]
_KEYS = [7, 70, 77]
_FIELDS = [{"name": "ward", "type": "string"}, {"name": "ids", "type": {"type": "array", "items": "string"}}]
_SCHEMAS = {
    "Avro": ResolvedSchema("AVRO", json.dumps({"type": "record", "name": "Stay", "fields": _FIELDS})),
    "Protobuf": ResolvedSchema(
        "PROTOBUF", 'syntax = "proto3"; message Stay { string ward = 1; repeated string ids = 2; }'
    ),
}
_ENVELOPES = ["JSON in an envelope", "HL7 in an envelope", "HL7 as JSON in an envelope"]
_FORMATS = ["JSON", "JSON with escapes", *_SCHEMAS, "HL7", "HL7 with escapes", "HL7 as JSON", *_ENVELOPES]
_PATHS = ["ward", "ids", "PV1-3", "PID-3.1"]


class Event(NamedTuple):
    """What a record means, independently of its bytes."""

    topic: str
    timestamp_ms: int
    key: int
    fields: dict[str, list[str]]
    is_aborted: bool
    has_envelope: bool

    def matches(self, search: Search, visible: list[str]) -> bool:
        is_masked = len(visible) <= len(_PATHS)
        if is_masked and self.has_envelope:  # a mask would have to list `payload`
            visible = [rule for rule in visible if rule == "key"]
        fields = {path: values for path, values in self.fields.items() if path in visible}
        fields["PID-3"] = fields.get("PID-3.1", [])
        words = [word for values in fields.values() for word in values] + [str(self.key)] * ("key" in visible)
        return (
            self.timestamp_ms >= (search.since_ms or 0)
            and (search.key is None or ("key" in visible and search.key == str(self.key)))
            and all(value in fields.get(path, []) for path, value in search.where)
            and (not search.word or search.word in words)
        )


def encode_key(key: int, random: Random) -> bytes:
    wrapped = b'{"schema": {}, "payload": %d}' % key
    numbers = [key.to_bytes(4), key.to_bytes(8), avro("long", str(key))]
    return random.choice([b"%d" % key, b'"%d"' % key, avro("string", f'"{key}"'), wrapped, *numbers])


def encode_value(format_: str, ward: str, ids: list[str]) -> bytes:
    if format_ in _ENVELOPES:
        data = encode_value(format_.removesuffix(" in an envelope"), ward, ids)
        return envelope(json.loads(data) if "JSON" in format_ else data.decode())
    if format_.startswith("HL7"):
        ward, *ids = (
            f"\\X{word.encode().hex()}\\" if format_.endswith("escapes") else word.replace("&", "\\T\\")
            for word in (ward, *ids)
        )
        repetitions = "~".join(f"{id_}^^^H" for id_ in ids)
        data = f"MSH|^~\\&|A\rPID|1||{repetitions}\rPV1|1|I|{ward}\r".encode()
        return json.dumps(to_json(Message.parse(data))).encode() if "JSON" in format_ else data
    data = json.dumps({"ward": ward, "ids": ids}).encode()
    if format_.endswith("escapes"):
        return data.replace(b"p", rb"\u0070").replace(b"w", rb"\u0077")
    if schema := _SCHEMAS.get(format_):
        return id_prefix(REGISTRY.register_blocking(f"stay-{format_}", schema).number) + from_json(
            schema, data
        )
    return data


def random_search(random: Random) -> Search:
    return Search(
        key=random.choice([None, str(random.choice(_KEYS))]),
        where=tuple(
            Condition(random.choice([*_PATHS, "PID-3"]), random.choice(_WORDS))
            for _ in range(random.choice([0, 0, 1, 1, 2]))
        ),
        word=random.choice(["", random.choice([*_WORDS, *map(str, _KEYS)])]),
        since_ms=random.choice([None, T0 + random.randrange(100)]),
    )


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    with broker(transaction_state_log_num_partitions=1) as running:
        yield running


def write_events(kafka: Kafka, topics: list[str], random: Random) -> list[Event]:
    events: list[Event] = []
    with Producer(bootstrap_servers=kafka.bootstrap, transactional_id=topics[0]) as producer:
        for _ in range(8):
            is_aborted = random.random() < 0.3
            producer.begin_transaction()
            for _ in range(20):
                format_ = random.choice(_FORMATS)
                ward = random.choice(_WORDS)
                ids = random.sample(_WORDS, random.randrange(3))
                paths = _PATHS[2:] if format_.startswith("HL7") else _PATHS[:2]
                fields = dict(zip(paths, [[ward], ids], strict=True))
                event = Event(
                    topic=random.choice(topics),
                    timestamp_ms=T0 + len(events),
                    key=random.choice(_KEYS),
                    fields=fields,
                    is_aborted=is_aborted,
                    has_envelope=format_ in _ENVELOPES,
                )
                events.append(event)
                producer.enqueue(
                    event.topic,
                    encode_value(format_, ward, ids),
                    key=encode_key(event.key, random),
                    timestamp_ms=event.timestamp_ms,
                )
            producer.flush()
            (producer.abort_transaction if is_aborted else producer.commit_transaction)()
        with producer.transaction():  # begins only after the previous transaction's markers are written
            producer.send(kafka.topic(), b"")
    return events


async def search_all(
    topics: list[str],
    excluded: list[str],
    search: Search,
    selection: Selection,
    masks: DisplayMasks,
    random: Random,
    cluster: Cluster,
) -> list[tuple[str, int]]:
    timeline = Timeline(cluster, search, Schemas(REGISTRY), masks)
    await timeline.open((await resolve_topics(cluster, topics, excluded)).names, selection)
    found = []
    while timeline.remaining:
        found += await timeline.step(random.randint(1, 40))
        if random.random() < 0.5:  # the console keeps only the cursor's text
            timeline.seek(TimelineCursor.from_text(TimelineCursor(0, timeline.cursors).to_text()).topics)
    return [(record.topic, record.timestamp_ms) for record in found]


@pytest.mark.parametrize(
    "seed", [1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 6 * EFFORT))]
)
def test_a_search_returns_what_a_brute_force_scan_finds(kafka: Kafka, seed: int) -> None:
    random = Random(seed)
    topics = [kafka.topic(partitions) for partitions in (1, 2, 5)]
    events = write_events(kafka, topics, random)
    for _ in range(30):
        search = random_search(random)
        selection = Selection(
            is_backwards=random.random() < 0.5,
            since_ms=search.since_ms,
            is_committed_only=random.random() < 0.7,
        )
        is_masked = random.random() < 0.5
        visible = {topic: random.sample(["key", *_PATHS], 3 if is_masked else 5) for topic in topics}
        masks = DisplayMasks({topic: ",".join(rules) for topic, rules in visible.items() if is_masked})
        excluded = random.sample(topics, random.choice([0, 0, 1, 2]))
        expected = [
            (event.topic, event.timestamp_ms)
            for event in (reversed(events) if selection.is_backwards else events)
            if event.matches(search, visible[event.topic])
            and event.topic not in excluded
            and not (event.is_aborted and selection.is_committed_only)
        ]
        patterns = [random.choice(["", "*"]) + topic for topic in excluded]
        searching = partial(search_all, topics, patterns, search, selection, masks, random)
        assert with_cluster(kafka.bootstrap, searching) == expected, (search, selection, visible, patterns)


@pytest.mark.parametrize("format_", _FORMATS)
def test_records_that_look_identical_when_masked_match_the_same_searches(format_: str) -> None:
    random = Random(format_)
    decoder = showing("ward, PV1-3")

    def observe(search: Search, ward: str) -> list[object]:
        hidden_ids = random.sample(_WORDS, random.randrange(3))
        record = stored(encode_value(format_, ward, hidden_ids), encode_key(random.choice(_KEYS), random))
        record = record._replace(timestamp=T0 + 100)
        found_paths = set[str]()
        matcher = Matcher(search, decoder, found_paths)
        shown = decoder.show(record)
        page = [rows_of([shown], _PATHS), rows_of([shown], ()), all_fields(shown), key_term(shown)]
        return [shown, len(matcher.matching([record])), matcher.notices, found_paths, page]

    for _ in range(50 * EFFORT):
        search = random_search(random)
        ward = random.choice(_WORDS)
        assert observe(search, ward) == observe(search, ward)
