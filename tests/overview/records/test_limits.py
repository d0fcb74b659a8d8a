"""Tests for search speed and for memory use with large records. Pass `-rP` to print the measurements."""

import json
import time
import tracemalloc
from collections.abc import Iterator

import pytest

from ottla.client.connecting.cluster import Cluster
from ottla.client.schemas.as_json import from_json
from ottla.client.schemas.schema import ResolvedSchema
from ottla.overview.records.decoding.decoding import Decoder
from ottla.overview.records.decoding.registered import Schemas
from ottla.overview.records.matching.search import Search
from ottla.overview.records.reading import read_step
from ottla.overview.records.scanning.leaders import Leaders
from ottla.overview.records.scanning.opening import Selection, open_cursor
from ottla.testing import Kafka
from ottla.testing.brokers import broker_process
from tests.overview.records.decoding.test_decoding import REGISTRY, value_of
from tests.overview.records.masking.test_shown_fields import showing
from tests.overview.records.topics import PLAIN, read_all, with_cluster, write

pytestmark = pytest.mark.slow
_COUNT = 30_000
_JSON = b'{"id":"p4711","name":"Ana Ruiz","pulse":72,"ward":"icu"}'
_HL7 = b"MSH|^~\\&|ADT|NORTH|||20260101||ADT^A01|1|P|2.5.1\rPID|1||p4711||Ruiz^Ana||19800203|F\rPV1|1|I|ICU\r"
_TYPES = {"id": "string", "name": "string", "pulse": "int", "ward": ["null", "string"]}
_FIELDS = [{"name": name, "type": type_} for name, type_ in _TYPES.items()]
_MESSAGE = "message V { string id = 1; string name = 2; int32 pulse = 3; string ward = 4; }"
_SCHEMAS = {
    "Avro": ResolvedSchema("AVRO", json.dumps({"type": "record", "name": "V", "fields": _FIELDS})),
    "Protobuf": ResolvedSchema("PROTOBUF", f'syntax = "proto3"; {_MESSAGE}'),
}


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    """In its own process, so that its CPU time and memory do not count."""
    with broker_process() as running:
        yield running


def _value(kind: str) -> bytes:
    if kind in _SCHEMAS:
        return value_of(_SCHEMAS[kind], from_json(_SCHEMAS[kind], _JSON))
    return _HL7 if kind == "HL7" else _JSON


@pytest.mark.parametrize("mask", ["none", "show"])
@pytest.mark.parametrize("kind", ["JSON", "Avro", "Protobuf", "HL7"])
def test_a_search_without_a_match_reads_a_large_topic_to_its_end(kafka: Kafka, kind: str, mask: str) -> None:
    topic, value = kafka.topic(6), _value(kind)
    write(kafka.bootstrap, topic, ((number % 6, value) for number in range(_COUNT)))
    masked = {"show": showing("id, pulse, MSH-9, PID-3, PV1-2")}
    decoder, began_s = masked.get(mask, Decoder(Schemas(REGISTRY))), time.process_time()
    assert read_all(kafka.bootstrap, topic, Search("0815"), decoder=decoder) == ([], [])
    rate = _COUNT / (time.process_time() - began_s)
    print(f"{kind}, {mask}: {rate:,.0f} records per second of CPU")  # noqa: T201  the docs quote it


@pytest.mark.parametrize("compression", ["none", "zstd"])
def test_records_of_10_mb_are_read_with_bounded_memory(kafka: Kafka, compression: str) -> None:
    topic, value = kafka.topic(3, max_message_bytes=11_000_000), b'{"scan":"%s"}' % (b"a" * 10_000_000)
    records = ((number % 3, value) for number in range(30))
    write(kafka.bootstrap, topic, records, max_request_size=11_000_000, compression_type=compression)

    async def count(cluster: Cluster) -> int:
        leaders, found = await Leaders.of(cluster, topic), 0
        cursor, _ = await open_cursor(leaders, Selection())
        while cursor.remaining:
            found += len((await read_step(leaders, cursor, PLAIN, Search("scan"), limit=50)).records)
        return found

    tracemalloc.start()
    try:
        assert with_cluster(kafka.bootstrap, count) == 30
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    print(f"{peak / 1e6:.0f} MB at most")  # noqa: T201
    assert peak < 150_000_000
