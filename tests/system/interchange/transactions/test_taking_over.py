"""Tests that Apache Kafka and Ottla take over each other's transactions in every state."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.oracle.kafka_nodes import KafkaNodes
from tests.system.interchange.transactions.every_state import EveryState
from tests.system.interchange.transactions.two_brokers import FIRST, SECOND, TwoBrokers

pytestmark = pytest.mark.needs("kafka")


@pytest.fixture(scope="module")
def kafka(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaNodes]:
    nodes = KafkaNodes(tmp_path_factory.mktemp("kafka"))
    yield nodes
    nodes.kill()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first", "ending"),
    [
        ("apache", "killed"),
        ("apache", "stopped"),
        ("ottla", "killed"),
        ("ottla", "stopped"),
    ],
)
def test_transactions_continue_after_a_move_to_the_other_system_and_back(
    kafka: KafkaNodes, tmp_path: Path, first: str, ending: str
) -> None:
    brokers = TwoBrokers(tmp_path, kafka, is_apache=first == "apache")
    try:
        transactions = EveryState(brokers)
        transactions.write()
        brokers.switch_system(SECOND, FIRST, kills=ending == "killed")
        transactions.check_outcomes()
        transactions.commit_open_transactions()
        brokers.switch_system(SECOND, FIRST, kills=ending == "killed")
        transactions.transact_again()
        for producer in transactions.producers.values():
            producer.close()
    finally:
        brokers.kill()
