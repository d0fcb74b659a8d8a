"""Tests that Apache Kafka and Ottla recover the same data from a random directory, whichever of them wrote
it."""

from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from tests.support.oracle.kafka_nodes import KafkaNodes
from tests.system.interchange.random_directories.history import apache_kafka_writes, ottla_writes

pytestmark = [pytest.mark.needs("kafka"), pytest.mark.slow]


def test_ottla_recovers_what_apache_kafka_wrote(seed: int, kafka: KafkaNodes) -> None:
    with TemporaryDirectory() as directory:
        _check(seed, "apache_kafka_wrote", apache_kafka_writes(seed, kafka, Path(directory)))


def test_apache_kafka_recovers_what_ottla_wrote(seed: int, kafka: KafkaNodes) -> None:
    with TemporaryDirectory() as directory:
        _check(seed, "ottla_wrote", ottla_writes(seed, kafka, Path(directory)))


def _check(seed: int, test: str, differences: list[str]) -> None:
    replay = f"make nightly ARGS='tests/system/interchange/random_directories -k {test} --seeds {seed}'"
    assert not differences, "\n".join([*differences, f"To see it again: {replay}"])
