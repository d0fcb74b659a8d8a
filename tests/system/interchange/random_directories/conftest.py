"""Fixtures for the seeds and the JVM that they share."""

from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from tests.support.oracle.apache_kafka import LATEST
from tests.support.oracle.kafka_nodes import KafkaNodes


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    first, _, last = metafunc.config.getoption("--seeds").partition("-")
    metafunc.parametrize("seed", range(int(first), int(last or first) + 1))


@pytest.fixture(scope="module")
def kafka() -> Iterator[KafkaNodes]:
    with TemporaryDirectory() as directory:
        nodes = KafkaNodes(Path(directory), LATEST)
        yield nodes
        nodes.kill()
