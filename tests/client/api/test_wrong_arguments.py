"""Tests that invalid arguments are rejected immediately, with a message that says what is expected."""

from typing import Any

import pytest

from ottla.client import Consumer, Producer
from tests.client.running import run


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"linger_ms": "5"}, r"linger_ms must be int, not str\."),
        ({"enable_metrics_push": "false"}, r"enable_metrics_push must be bool, not str\."),
        ({"bootstrap_servers": None}, r"bootstrap_servers must be str \| Sequence\[str\], not None\."),
        ({"bootstrap_servers": [("localhost", 9092)]}, "not list with tuple"),
        ({"sasl_password": b"secret"}, r"sasl_password must be str \| None, not bytes\.$"),
    ],
)
def test_a_setting_of_the_wrong_type_is_rejected(settings: dict[str, Any], message: str) -> None:
    with pytest.raises(TypeError, match=message):
        Producer(**settings)


def test_idempotence_with_conflicting_settings_is_rejected() -> None:
    with pytest.raises(ValueError, match="requires acks='all' and retries above 0"):
        Producer(acks=1, enable_idempotence=True)
    Producer(acks=1)


def test_settings_are_keyword_only() -> None:
    create: Any = Producer  # a type checker finds this mistake
    with pytest.raises(TypeError, match=r'For example: Producer\(bootstrap_servers="localhost:9092"\)'):
        create("localhost:9092")


@pytest.mark.parametrize("headers", [{"source": 3}, ("id", "42"), [(b"source", b"ward")]])
def test_headers_of_the_wrong_type_are_rejected(ottla_servers: str, topic: str, headers: Any) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(topic, "72", headers=[("source", b"ward"), ("empty", None)])
            with pytest.raises(TypeError, match=r"headers must be a list of \(name, value\) pairs"):
                await producer.send(topic, "72", headers=headers)

    run(work)


def test_a_consumer_rejects_invalid_topics_and_partitions() -> None:
    create: Any = Consumer
    with pytest.raises(TypeError, match=r"topics must be .*, not list with bytes"):
        create([b"vitals"])
    with pytest.raises(
        TypeError, match=r"partitions must be Iterable\[TopicPartition\], not list with tuple"
    ):
        create(()).assign([("vitals", 0)])
