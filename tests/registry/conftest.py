"""Fixtures that provide a shared broker and a fresh registry for each test."""

from collections.abc import Iterator

import pytest

from ottla.testing import Kafka, broker, schema_registry


@pytest.fixture(scope="package")
def kafka() -> Iterator[Kafka]:
    with broker() as running:
        yield running


@pytest.fixture
def url(kafka: Kafka) -> Iterator[str]:
    with schema_registry(kafka) as running:
        yield running
