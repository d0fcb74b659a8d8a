"""Kafka's classes encode the same messages to the same bytes, and have the same defaults and errors."""

import pytest

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import UnsupportedVersion
from tests.protocol.wire.conftest import Ask
from tests.protocol.wire.every_message import every_message, kafka_class, versions, written
from tests.protocol.wire.inventing_reader import invented, thinned

pytestmark = pytest.mark.needs("kafka")
each_message = pytest.mark.parametrize("message", every_message(), ids=lambda message: message.__name__)


@each_message
def test_kafka_writes_the_same_bytes(message: type[Message], kafka: Ask) -> None:
    for version in versions(message):
        for seed in range(4):
            data = written(invented(message, version, seed), version)
            assert kafka(kafka_class(message), version, version, data) == f"ok {data.hex()}"


@each_message
def test_kafka_has_the_same_defaults(message: type[Message], kafka: Ask) -> None:
    for version in versions(message):
        assert (
            kafka(kafka_class(message), version, version, None) == f"ok {written(message(), version).hex()}"
        )


@each_message
def test_kafka_rejects_the_same_fields(message: type[Message], kafka: Ask) -> None:
    """Encode messages of the newest version with few fields set in every older version."""
    newest = message.VERSIONS[1]
    for version in versions(message):
        for seed in range(6):
            sent = thinned(invented(message, newest, seed), f"{version} {seed}")
            data = written(sent, newest)
            response = kafka(kafka_class(message), newest, version, data)
            assert _without_field(response) == _outcome(sent, version)


def _outcome(message: Message, version: int) -> str:
    try:
        return f"ok {written(message, version).hex()}"
    except UnsupportedVersion:
        return "unsupported"


def _without_field(response: str) -> str:
    """Remove the field from an error: Kafka may name another one, because it checks tagged fields earlier."""
    if response.startswith("unsupported ") or response == "error java.lang.NullPointerException":
        return "unsupported"
    return response
