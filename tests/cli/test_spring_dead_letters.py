"""Tests for counting and describing dead letters from Spring applications."""

from collections.abc import Iterator

import pytest

from ottla.cli.main import run
from ottla.client.blocking import Producer
from ottla.client.core.consumer.record import ConsumerRecord
from ottla.client.core.dead_letter import DeadLetter, ReplayObstacle
from ottla.overview.records.masking.masking import ORIGIN_HEADERS, can_quote_record
from ottla.protocol.records.records import Header
from ottla.testing import Kafka, broker

PREFIXES = ("kafka_dlt-", "kafka_", "x-")


def headers(prefix: str, topic: bytes = b"visits") -> list[Header]:
    return [
        (f"{prefix}original-topic", topic),
        (f"{prefix}original-partition", (2).to_bytes(4)),
        (f"{prefix}original-offset", (300).to_bytes(8)),
        ("kafka_dlt-original-consumer-group", b"billing"),
        (f"{prefix}exception-fqcn", b"org.springframework.kafka.listener.ListenerExecutionFailedException"),
        (f"{prefix}exception-cause-fqcn", b"java.lang.IllegalStateException"),
        (f"{prefix}exception-message", b"no such ward"),
    ]


def letter_with(*given: Header) -> DeadLetter:
    return DeadLetter(ConsumerRecord("visits-dlt", 0, 0, 1, None, b"1", given))


@pytest.fixture(scope="module")
def node() -> Iterator[Kafka]:
    with broker() as kafka:
        yield kafka


@pytest.mark.integration
@pytest.mark.parametrize(
    ("topic", "prefix", "is_counted"),
    [
        ("visits-dlt", "kafka_dlt-", True),
        ("visits.DLT", "kafka_dlt-", True),
        ("bills-dlt", "kafka_", True),
        ("error.visits.billing", "x-", True),
        ("failures-retry", "kafka_", False),
        ("failures-retry-1000", "kafka_", False),
    ],
)
def test_dead_letter_topics_are_counted_but_retry_topics_are_not(
    node: Kafka, topic: str, prefix: str, is_counted: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    with Producer(bootstrap_servers=node.bootstrap) as producer:
        producer.send(topic, b"1", headers=headers(prefix))
    assert run(["status", node.bootstrap]) == 0
    assert (f"{topic} has 1 open dead letter." in capsys.readouterr().out) == is_counted


@pytest.mark.parametrize("prefix", PREFIXES)
def test_a_dead_letter_reports_its_original_source_and_error_cause(prefix: str) -> None:
    letter = letter_with(*headers(prefix), *headers(prefix, b"visits-retry"))
    assert (str(letter.origin), letter.number("offset"), letter.reader) == ("visits-2", 300, "group:billing")
    assert (letter.error_class, letter.message) == ("IllegalStateException", "no such ward")


def test_no_replay_is_offered() -> None:
    assert letter_with(*headers("kafka_dlt-")).obstacle is ReplayObstacle.NO_READER


@pytest.mark.parametrize("prefix", PREFIXES)
def test_masking_recognizes_the_origin_and_error_message_headers(prefix: str) -> None:
    assert f"{prefix}original-topic" in ORIGIN_HEADERS
    assert can_quote_record(f"{prefix}exception-message")
