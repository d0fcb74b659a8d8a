"""A shared broker for tests that don't need a special configuration."""

from collections.abc import Iterator

import pytest

from ottla.testing import Kafka, broker


@pytest.fixture(scope="package")
def kafka() -> Iterator[Kafka]:
    """It stops before tests of other folders run, because bugs that these plant would also reach it."""
    with broker() as running:
        yield running
