"""Fixture for Apache Kafka's log in one Java process per module."""

from collections.abc import Iterator

import pytest

from tests.system.interchange.log.kafka_log import KafkaLog, kafka_log_process


@pytest.fixture(scope="module")
def kafka() -> Iterator[KafkaLog]:
    with kafka_log_process() as kafka_log:
        yield kafka_log
