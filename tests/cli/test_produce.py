"""`ottla topics create`, `ottla produce` and `ottla topics delete`."""

import io
import json
from collections.abc import Callable, Iterator

import pytest

from ottla.cli.main import run
from ottla.client.schemas import SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema
from ottla.testing import Kafka, broker

Ottla = Callable[..., tuple[int, str]]
REGISTRY = "mock://produce"


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    with broker() as running:
        yield running


@pytest.fixture
def ottla(kafka: Kafka, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Ottla:
    def command(line: str, stdin: bytes = b"") -> tuple[int, str]:
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(stdin)))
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


def test_an_invalid_topic_setting_is_reported(ottla: Ottla) -> None:
    code, output = ottla("topics create wards --config retention.ms=soon")
    assert (code, "retention.ms" in output) == (1, True)


def test_a_topic_is_deleted_only_with_a_confirmation(ottla: Ottla, kafka: Kafka) -> None:
    topic = kafka.topic()
    assert ottla(f"topics delete {topic}")[0] == 1
    assert ottla(f"topics delete {topic} --yes") == (0, f"Deleted topic {topic}.\n")
    assert ottla(f"topics {topic}")[0] == 1


def test_lines_without_a_schema_are_written_unchanged(ottla: Ottla, kafka: Kafka) -> None:
    topic = kafka.topic()
    output = ottla(f"produce {topic} --key-separator=: --header ward=3", b"a:1:2\r\n\nb:\xff")
    assert output == (0, f"Wrote 2 records to {topic}, without a schema.\n")
    assert [(record.key, record.value, *record.headers) for record in kafka.read(topic)] == [
        (b"a", b"1:2", ("ward", b"3")),
        (b"b", b"\xff", ("ward", b"3")),
    ]


def test_json_is_encoded_with_the_schema_of_the_topic(ottla: Ottla, kafka: Kafka, avro_topic: str) -> None:
    assert ottla(f"produce {avro_topic} --registry {REGISTRY}", b'{"bpm": 1}')[0] == 0
    assert [record.value for record in kafka.read(avro_topic)] == [b"\0\0\0\0\1\2"]


def test_writing_stops_at_the_first_invalid_line(ottla: Ottla, kafka: Kafka, avro_topic: str) -> None:
    code, output = ottla(f"produce {avro_topic} --registry {REGISTRY}", b'{"bpm": 1}\n{}\n{"bpm": 3}')
    assert "Line 2: This does not match the schema" in output
    assert (code, len(kafka.read(avro_topic))) == (1, 1)


def test_a_record_that_the_broker_refuses_fails_the_command(ottla: Ottla, kafka: Kafka) -> None:
    assert ottla(f"produce {kafka.topic(cleanup_policy='compact')}", b"no key")[0] == 1


def test_a_missing_topic_is_not_created(ottla: Ottla) -> None:
    code, output = ottla("produce missing", b"x")
    assert (code, "topics create missing" in output) == (1, True)


@pytest.mark.parametrize("options", ["", "--registry mock://another"])
def test_plain_data_needs_an_option_after_a_record_with_a_schema(
    ottla: Ottla, kafka: Kafka, options: str
) -> None:
    topic = kafka.topic()
    kafka.produce(topic, b"old", b"\0\0\0\0\1\2", None)
    assert "has a schema id" in ottla(f"produce {topic} {options}", b"{}")[1]
    assert ottla(f"produce {topic} --no-schema", b"{}")[0] == 0
    assert len(kafka.read(topic)) == 4
