"""A shared broker for the task tests."""

from collections.abc import Iterator

import pytest

from ottla.testing import Kafka, broker


@pytest.fixture(scope="package")
def kafka() -> Iterator[Kafka]:
    with broker() as running:
        yield running


@pytest.fixture
def kafka_topic(kafka: Kafka) -> str:
    return kafka.topic()
