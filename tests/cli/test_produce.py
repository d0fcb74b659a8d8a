"""Tests for the commands that change topics, records and groups."""

import json
import time
from collections.abc import Callable, Iterator

import pytest

from ottla.cli.main import run
from ottla.client import TopicPartition
from ottla.client.blocking import Admin, Producer
from ottla.client.schemas import SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema
from ottla.overview.records.decoding.registered import Schemas
from ottla.overview.records.drafts import Draft, encode
from ottla.protocol.murmur2 import partition_for_key
from ottla.testing import Kafka, broker, schema_registry
from tests.support.standard_input import standard_input

pytestmark = pytest.mark.integration

Ottla = Callable[..., tuple[int, str]]
REGISTRY = "mock://produce"


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    with broker() as running:
        yield running


@pytest.fixture
def ottla(kafka: Kafka, capsys: pytest.CaptureFixture[str]) -> Ottla:
    def command(line: str, stdin: bytes = b"") -> tuple[int, str]:
        with standard_input(stdin):
            code = run([*line.split(), kafka.bootstrap])
        return code, "".join(capsys.readouterr()).replace(f"Cluster: {kafka.bootstrap}\n", "")

    return command


@pytest.fixture
def avro_topic(kafka: Kafka) -> str:
    topic = kafka.topic()
    schema = {"type": "record", "name": "Pulse", "fields": [{"name": "bpm", "type": "int"}]}
    SchemaRegistry(REGISTRY).register_blocking(f"{topic}-value", ResolvedSchema("AVRO", json.dumps(schema)))
    return topic


def test_a_topic_is_created_with_its_partitions(ottla: Ottla) -> None:
    assert ottla("topics create beds --partitions=3") == (0, "Created topic beds.\n")
    assert len(json.loads(ottla("topics beds --json")[1])["beds"]) == 3


def test_if_not_exists_does_not_claim_that_a_new_topic_already_existed(ottla: Ottla) -> None:
    assert ottla("topics create rooms --if-not-exists") == (0, "The topic rooms exists.\n")


def test_an_invalid_topic_setting_is_reported(ottla: Ottla) -> None:
    code, output = ottla("topics create wards --config retention.ms=soon")
    assert (code, "retention.ms" in output) == (1, True)


def test_deleting_a_topic_requires_confirmation(ottla: Ottla, kafka: Kafka) -> None:
    topic = kafka.topic()
    assert ottla(f"topics delete {topic}")[0] == 1
    assert ottla(f"topics delete {topic} --yes")[1].endswith(f"Deleted topic {topic}.\n")
    assert ottla(f"topics {topic}")[0] == 1


def test_lines_without_a_schema_are_written_unchanged(ottla: Ottla, kafka: Kafka) -> None:
    topic = kafka.topic()
    output = ottla(f"produce {topic} --no-schema --key-separator=: --header ward=3", b"a:1:2\r\n\nb:\xff")
    assert output == (0, f"Wrote 2 records to {topic}, without a schema.\n")
    assert [(record.key, record.value, *record.headers) for record in kafka.read(topic)] == [
        (b"a", b"1:2", ("ward", b"3")),
        (b"b", b"\xff", ("ward", b"3")),
    ]


def test_an_oversized_line_is_reported_with_its_number(ottla: Ottla, kafka: Kafka) -> None:
    topic = kafka.topic()
    code, output = ottla(f"produce {topic}", b"a\n" + b"x" * 2**20 + b"\nb")
    assert (code, "Line 2: " in output) == (1, True)
    assert [record.value for record in kafka.read(topic)] == [b"a"]


def test_creating_an_internal_topic_is_never_suggested(ottla: Ottla) -> None:
    code, output = ottla("topics describe __share_group_state")
    assert (code, "topics create" in output) == (1, False)


def test_json_is_encoded_with_the_topic_schema(ottla: Ottla, kafka: Kafka, avro_topic: str) -> None:
    assert ottla(f"produce {avro_topic} --registry {REGISTRY}", b'{"bpm": 1}')[0] == 0
    assert [record.value for record in kafka.read(avro_topic)] == [b"\0\0\0\0\1\2"]


def test_later_lines_are_encoded_without_another_registry_request(kafka: Kafka) -> None:
    with schema_registry(kafka) as url:
        schemas = Schemas(SchemaRegistry(url, timeout_ms=30_000))
        id_ = SchemaRegistry(url).register_blocking("pulse-value", ResolvedSchema("AVRO", '"int"'))
        line = Draft("schema", "72", str(id_.number))
        first = encode(line, schemas)

    assert encode(line, schemas) == first


def test_writing_stops_at_the_first_invalid_line(ottla: Ottla, kafka: Kafka, avro_topic: str) -> None:
    code, output = ottla(f"produce {avro_topic} --registry {REGISTRY}", b'{"bpm": 1}\n{}\n{"bpm": 3}')
    assert "Line 2: This does not match the schema" in output
    assert (code, len(kafka.read(avro_topic))) == (1, 1)


def test_the_command_fails_if_the_broker_rejects_a_record(ottla: Ottla, kafka: Kafka) -> None:
    assert ottla(f"produce {kafka.topic(cleanup_policy='compact')}", b"no key")[0] == 1


def test_a_missing_topic_is_not_created(ottla: Ottla) -> None:
    code, output = ottla("produce missing", b"x")
    assert (code, "topics create missing" in output) == (1, True)


@pytest.mark.parametrize("options", ["", "--registry mock://another"])
def test_producing_plain_data_to_a_topic_with_schema_records_requires_the_no_schema_flag(
    ottla: Ottla, kafka: Kafka, options: str
) -> None:
    topic = kafka.topic()
    kafka.produce(topic, b"old", b"\0\0\0\0\1\2", None)
    assert "has a schema id" in ottla(f"produce {topic} {options}", b"{}")[1]
    assert ottla(f"produce {topic} --no-schema", b"{}")[0] == 0
    assert len(kafka.read(topic)) == 4


def test_a_tombstone_has_a_key_and_a_null_value(ottla: Ottla, kafka: Kafka) -> None:
    topic = kafka.topic()
    ottla(f"produce {topic} --tombstone --key a")
    ottla(f"produce {topic} --tombstone", b"b\n")
    assert [(record.key, record.value) for record in kafka.read(topic)] == [(b"a", None), (b"b", None)]


def test_a_tombstone_is_written_to_every_partition_that_holds_its_key(ottla: Ottla, kafka: Kafka) -> None:
    topic = kafka.topic(6)
    held = {(b"patient-%d" % number, number // step % 6) for number in range(12) for step in (1, 2)}
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for key, partition in (*held, (b"kept", 0)):
            producer.enqueue(topic, b"admitted", key=key, partition=partition)
    keys = {key for key, _ in held}
    assert ottla(f"produce {topic} --tombstone", b"\n".join(keys))[0] == 0
    tombstones = [(record.key, record.partition) for record in kafka.read(topic) if record.value is None]
    assert sorted(tombstones) == sorted(held | {(key, partition_for_key(key, 6)) for key in keys})


def test_produce_writes_the_records_that_tail_prints(ottla: Ottla, kafka: Kafka) -> None:
    source, copy = kafka.topic(), kafka.topic()
    hl7 = "MSH|^~\\&|||||||ADT^A01|1|P|2.5||||||8859/1\rPID|1||||Muñoz\r".encode("latin-1")
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for data in (None, b"", b"null", b'"a"', b"1\r\n\x1b", b"\xff\0", b'{"a":1.10}', b"{", hl7):
            producer.send(source, data, key=data, headers=[("h", data)])
        producer.send(source, b"", key=b'{"id": 1}')
    assert ottla(f"produce {copy} --json", ottla(f"tail {source} --json --no-follow")[1].encode())[0] == 0
    written, copied = (
        [(record.key, record.value, record.headers) for record in kafka.read(name)] for name in (source, copy)
    )
    assert copied == written


def test_producing_a_decoded_record_requires_a_schema(ottla: Ottla, kafka: Kafka, avro_topic: str) -> None:
    kafka.produce(avro_topic, b"\0\0\0\0\1\2")
    line = ottla(f"tail {avro_topic} --json --no-follow --registry {REGISTRY}")[1].encode()
    assert "needs the subject" in ottla(f"produce {kafka.topic()} --json", line)[1]
    ottla(f"produce {avro_topic} --json --registry {REGISTRY}", line)
    assert [record.value for record in kafka.read(avro_topic)] == [b"\0\0\0\0\1\2"] * 2


@pytest.mark.parametrize("line", [b"text", b'{"key": "a"}', b'{"value": "!", "valueFormat": "binary"}'])
def test_a_line_that_is_not_a_record_is_rejected(ottla: Ottla, kafka: Kafka, line: bytes) -> None:
    assert "Line 1: " in ottla(f"produce {kafka.topic()} --json", line)[1]


@pytest.fixture
def aged(kafka: Kafka) -> str:
    """A topic with records that are 9.5, 8.5, … 0.5 days old, and a group of its name at offset 4."""
    topic = kafka.topic(retention_ms=-1)
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for day in range(10):
            producer.send(topic, b"x" * 930, timestamp_ms=int(time.time() - (9.5 - day) * 86_400) * 1000)
    with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        admin.alter_group_offsets(topic, {TopicPartition(topic, 0): 4})
    return topic


@pytest.mark.parametrize(
    ("change", "count"),
    [
        ("alter-config --set retention.ms=30d", 0),
        ("alter-config --set retention.ms=48h", 8),
        ("alter-config --set retention.ms=30ms", 10),
        ("alter-config --set retention.bytes=4kB", 6),
        ("alter-config --unset retention.ms", 0),
        ("empty", 10),
        ("delete", 10),
    ],
)
def test_a_preview_counts_the_records_that_would_be_deleted(
    ottla: Ottla, aged: str, change: str, count: int
) -> None:
    before = ottla(f"topics describe {aged}")
    assert json.loads(ottla(f"topics {change} {aged} --dry-run --json")[1])["recordsDeleted"] == count
    assert ottla(f"topics describe {aged}") == before


@pytest.mark.parametrize("setting", ["retention.ms=30", "retention.ms=3M", "retention.bytes=5d"])
def test_a_retention_with_an_ambiguous_unit_is_rejected(ottla: Ottla, kafka: Kafka, setting: str) -> None:
    assert (
        "needs one of these units" in ottla(f"topics alter-config {kafka.topic()} --set {setting} --yes")[1]
    )


def test_an_emptied_topic_keeps_its_end_offset(ottla: Ottla, aged: str) -> None:
    ottla(f"topics empty {aged} --yes")
    [partition] = json.loads(ottla(f"topics describe {aged} --json")[1])["partitions"]
    assert (partition["startOffset"], partition["endOffset"]) == (10, 10)


@pytest.mark.parametrize(
    ("option", "offset"),
    [("--to start", 0), ("--to end", 10), ("--to 2d", 8), ("--to-offset 5", 5), ("--shift-by -1", 3)],
)
def test_a_reset_commits_the_chosen_offset(ottla: Ottla, aged: str, option: str, offset: int) -> None:
    assert ottla(f"groups reset-offsets {aged} {option} --yes")[0] == 0
    assert (
        json.loads(ottla(f"groups describe {aged} --json")[1])[aged]["partitions"][0]["committed"] == offset
    )


def test_a_reset_creates_a_group_only_if_a_topic_is_given(ottla: Ottla, aged: str) -> None:
    reset = f"groups reset-offsets new-{aged} --to-offset 7 --yes"
    assert ottla(reset)[0] == 1
    assert "has no offsets for" in ottla(f"{reset} --topic {aged}")[1]
    [group] = json.loads(ottla(f"groups describe new-{aged} --json")[1]).values()
    assert group["partitions"][0]["committed"] == 7


def test_a_reset_counts_skipped_records_in_partitions_without_a_committed_offset(
    ottla: Ottla, aged: str
) -> None:
    _, output = ottla(f"groups reset-offsets new-{aged} --topic {aged} --to-offset 7 --dry-run --json")
    assert json.loads(output)["skipped"] == 7


def test_a_reset_can_add_a_topic_to_a_group(ottla: Ottla, kafka: Kafka, aged: str) -> None:
    topic = kafka.topic()
    ottla(f"groups reset-offsets {aged} --topic {topic} --to start --yes")
    assert topic in ottla(f"groups describe {aged}")[1]


def test_deleting_a_group_requires_confirmation(ottla: Ottla, aged: str) -> None:
    assert [ottla(f"groups delete {aged} {option}")[0] for option in ("", "--yes", "--yes")] == [1, 0, 1]


def test_only_a_leading_byte_order_mark_is_stripped(ottla: Ottla, kafka: Kafka) -> None:
    topic = kafka.topic()
    ottla(f"produce {topic} --no-schema", "\ufeffa\n\ufeffb\n".encode())
    assert [record.value for record in kafka.read(topic, 2)] == [b"a", "\ufeffb".encode()]


def test_create_and_produce_accept_short_options(ottla: Ottla, kafka: Kafka) -> None:
    assert ottla("topics create short -p 2 -r 1")[0] == 0
    assert ottla("produce short --no-schema -k eva -H ward=7", b"a")[0] == 0
    (record,) = kafka.read("short", 1)
    assert (record.key, list(record.headers)) == (b"eva", [("ward", b"7")])
