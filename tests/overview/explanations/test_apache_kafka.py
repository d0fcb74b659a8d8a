"""Tests that explanations don't depend on Ottla-specific features."""

import json
from pathlib import Path

import pytest

from ottla.cli.main import run
from ottla.client.blocking import Admin, Consumer, Producer
from ottla.client.runtime.ports import wall_ms
from ottla.protocol.ids import TopicPartition
from tests.support.oracle.apache_cluster import apache_cluster
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.needs("kafka")]


def test_groups_transactions_and_replicas_are_explained_on_apache_kafka(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with apache_cluster(tmp_path, brokers=2) as nodes:
        bootstrap = nodes[1].bootstrap

        def causes(*words: str) -> set[str]:
            assert run(["status", *words, bootstrap, "--json"]) in (0, 1, 3)
            return {each["cause"] for each in json.loads(capsys.readouterr().out)["explanations"]}

        with Admin(bootstrap_servers=bootstrap) as admin:
            admin.create_topic("orders", partitions=1, replication_factor=2)
            with Producer(bootstrap_servers=bootstrap) as producer:
                producer.send("orders", b"old", timestamp_ms=wall_ms() - 3_600_000)
            for protocol in ("classic", "consumer"):
                admin.alter_group_offsets(protocol, {TopicPartition("orders", 0): 0})
                assert causes("group", protocol) == {"no-members", "reason-unknown"}
                with Consumer(
                    "orders",
                    bootstrap_servers=bootstrap,
                    group_id=protocol,
                    group_protocol=protocol,
                    enable_auto_commit=False,
                ) as member:
                    next(member)
                    assert "member-stuck" in causes("group", protocol)
        with Producer(bootstrap_servers=bootstrap, transactional_id="billing") as producer:
            producer.begin_transaction()
            producer.send("orders", b"open")
            producer.flush()
            assert "transaction-open" in causes("topic", "orders")
            producer.abort_transaction()
        nodes[2].kill()
        wait_until(lambda: "at-min-isr+broker-fenced" in causes("topic", "orders"), timeout_s=60)


def test_the_commands_do_not_claim_that_apache_kafka_spares_small_partitions(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with apache_cluster(tmp_path, brokers=1) as nodes:
        bootstrap = nodes[1].bootstrap
        with Admin(bootstrap_servers=bootstrap) as admin, Producer(bootstrap_servers=bootstrap) as producer:
            admin.create_topic("orders", partitions=1, replication_factor=1, configs={"retention.ms": -1})
            producer.send("orders", b"old", timestamp_ms=wall_ms() - 30 * 86_400_000)

        change = ["topics", "alter-config", "orders", "--unset", "retention.ms", "--yes", "--json", bootstrap]
        assert run(change) == 0
        assert json.loads(capsys.readouterr().out)["recordsDeleted"] == 1
        assert run(["topics", "describe", "orders", "--json", bootstrap]) == 0
        assert json.loads(capsys.readouterr().out)["keptBytes"] is None
