"""Tests for listing and terminating an open transaction with kafka-transactions.sh."""

from collections.abc import Iterator

import pytest
from confluent_kafka import Producer

from ottla.protocol.errors import ErrorCode
from tests.cli.kafka import our_tools
from tests.support.nodes.served import Served, serving


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    with serving(tmp_path_factory.mktemp("node")) as served:
        assert served.create("t", 1) is ErrorCode.NONE
        yield served


def _output(node: Served, command: str, *words: str) -> str:
    bootstrap = f"127.0.0.1:{node.port}"
    return our_tools.output_of([command, "--bootstrap-server", bootstrap, *words], [], {}).out


def _open_transaction(node: Served) -> Producer:
    producer = Producer({"bootstrap.servers": f"127.0.0.1:{node.port}", "transactional.id": "lab"})
    producer.init_transactions(20)
    producer.begin_transaction()
    producer.produce("t", b"x")
    producer.flush(20)
    return producer


def test_an_open_transaction_is_listed_until_it_is_terminated(node: Served) -> None:
    producer = _open_transaction(node)
    assert "Ongoing" in _output(node, "kafka-transactions", "list")
    assert "t-0" in _output(node, "kafka-transactions", "describe", "--transactional-id", "lab")
    _output(node, "kafka-transactions", "forceTerminateTransaction", "--transactionalId", "lab")
    assert "Ongoing" not in _output(node, "kafka-transactions", "list")
    del producer
