"""Tests that client libraries work with Ottla: topics, codecs, null and large records, seeking, timestamps
and groups.

Each client has its own program. `make test ARGS='tests/system/clients -k franz'` tests one client. The
programs also work with other brokers, such as Apache Kafka: `go run ./franz localhost:9092`.
"""

import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.support.nodes.ottla_node import ottla_node
from tests.support.paths import FRAMEWORKS, ROOT

HERE = Path(__file__).parent
SETTINGS = (
    "group.initial.rebalance.delay.ms=0",
    "group.consumer.min.heartbeat.interval.ms=200",
    "group.consumer.heartbeat.interval.ms=200",
    "offsets.topic.num.partitions=3",
    "log.retention.ms=-1",
)


def run_client(directory: Path, program: Sequence[str], within: Path) -> None:
    with ottla_node(directory, overrides=SETTINGS) as node:
        environment = {**os.environ, "PYTHONPATH": str(ROOT)}
        command = [*program, node.bootstrap]
        completed = subprocess.run(
            command, cwd=within, env=environment, capture_output=True, text=True, timeout=240, check=False
        )
    assert completed.stdout.endswith("done\n"), completed.stdout + completed.stderr


@pytest.mark.parametrize("client", ["aiokafka", "kafka_python"])
def test_python_clients_work(client: str, tmp_path: Path) -> None:
    run_client(tmp_path, [sys.executable, "-m", f"tests.system.clients.python.{client}_client"], ROOT)


@pytest.mark.needs("go")
@pytest.mark.parametrize("client", ["franz", "sarama"])
def test_go_clients_work(client: str, tmp_path: Path) -> None:
    run_client(tmp_path, ["go", "run", f"./{client}"], HERE / "go")


@pytest.mark.needs("node")
@pytest.mark.parametrize("client", ["kafkajs", "platformatic"])
def test_javascript_clients_work(client: str, tmp_path: Path) -> None:
    run_client(tmp_path, ["node", f"{client}.js"], HERE / "node")


@pytest.mark.slow
@pytest.mark.needs("frameworks")
def test_quix_streams_counts_records_with_a_state_store(tmp_path: Path) -> None:
    run_client(tmp_path, [str(FRAMEWORKS / "bin/python"), "frameworks/quix_streams.py"], HERE)
