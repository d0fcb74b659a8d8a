"""The speed of a search, and the memory for large records. `-rP` prints the figures."""

import time
import tracemalloc
from collections.abc import Iterator

import pytest

from ottla.client.cluster import Cluster
from ottla.overview.records.decoding import Decoder
from ottla.overview.records.leaders import Leaders
from ottla.overview.records.opening import Selection, open_cursor
from ottla.overview.records.reading import read_step
from ottla.overview.records.registered import Schemas
from ottla.overview.records.search import Search
from ottla.testing import Kafka
from ottla.testing.brokers import broker_process
from tests.overview.records.test_decoding import AVRO, PROTOBUF, REGISTRY, masking, registered
from tests.overview.records.topics import PLAIN, read_all, with_cluster, write

pytestmark = pytest.mark.proof
_COUNT = 200_000
_JSON = b'{"id":"p4711","name":"Ana Ruiz","pulse":72,"ward":"icu"}'


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    """In its own process, so that its CPU time and memory do not count."""
    with broker_process() as running:
        yield running


@pytest.mark.parametrize("text", ["p0815", "0815"])
@pytest.mark.parametrize("kind", ["JSON", "Avro", "Protobuf", "masked"])
def test_a_search_reads_enough_records_per_second_of_cpu(kafka: Kafka, kind: str, text: str) -> None:
    schema = {"Avro": AVRO, "Protobuf": PROTOBUF}.get(kind)
    topic, value = kafka.topic(6), registered(schema, "1980-02-03") if schema else _JSON
    write(kafka.bootstrap, topic, ((number % 6, value) for number in range(_COUNT)))
    decoder, began_s = masking() if kind == "masked" else Decoder(Schemas(REGISTRY)), time.process_time()
    assert read_all(kafka.bootstrap, topic, Search(text), decoder=decoder) == ([], [])
    rate = _COUNT / (time.process_time() - began_s)
    print(f"{kind}, {text}: {rate:,.0f} records per second of CPU")  # noqa: T201
    assert rate >= (50_000 if (kind, text) == ("Avro", "0815") else 100_000)  # fastavro takes most of it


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
