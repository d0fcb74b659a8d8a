"""Tests that `ottla status` works with few permissions and doesn't report hidden resources as problems."""

from collections.abc import Iterator
from typing import Any

import pytest

from ottla.cli.main import run
from ottla.client.blocking import Admin, Consumer, Producer
from ottla.client.runtime.ports import wall_ms
from ottla.protocol.ids import TopicPartition
from ottla.testing import Kafka, broker
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


@pytest.fixture
def node() -> Iterator[Kafka]:
    """A broker at which the group `ward` has not processed the hour-old records of `visits`."""
    with broker(
        authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        allow_everyone_if_no_acl_found=True,
    ) as kafka:
        with Admin(bootstrap_servers=kafka.bootstrap) as admin:
            admin.create_topic("visits", partitions=1)
            admin.alter_group_offsets("ward", {TopicPartition("visits", 0): 0})
        with Producer(bootstrap_servers=kafka.bootstrap) as producer:
            for _ in range(2):
                producer.send("visits", b"old", timestamp_ms=wall_ms() - 3_600_000)
        yield kafka


def allow_only(node: Kafka, operation: str, *resources: str) -> None:
    """Add the first ACL of each resource, which ends the access to all other operations."""
    rule = ["--add", "--allow-principal=User:*", f"--operation={operation}"]
    assert run(["acls", "--bootstrap-server", node.bootstrap, *rule, *resources]) == 0


def hide_cluster(node: Kafka) -> None:
    """End `Describe` on the cluster, and wait until the broker has applied this and all earlier ACLs."""
    allow_only(node, "ClusterAction", "--cluster")
    wait_until(lambda: run(["acls", "--bootstrap-server", node.bootstrap, "--list"]) != 0)


def test_describe_permission_on_a_topic_is_enough_to_show_its_partitions(
    node: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    allow_only(node, "Describe", "--topic=visits")
    allow_only(node, "DescribeConfigs", "--topic=*", "--group=*")
    hide_cluster(node)
    assert run(["status", "topic", "visits", node.bootstrap]) == 0
    assert "PARTITION  LEADER" in capsys.readouterr().out


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_the_lag_in_a_hidden_topic_is_unknown(
    node: Kafka, protocol: str, capsys: pytest.CaptureFixture[str]
) -> None:
    def check() -> None:
        assert run(["status", "group", "ward", node.bootstrap, "--json"]) == 0
        assert "lag-unknown" in capsys.readouterr().out

    settings: dict[str, Any] = {"group_id": "ward", "group_protocol": protocol, "enable_auto_commit": False}
    with Consumer("visits", bootstrap_servers=node.bootstrap, **settings) as member:
        next(member)
        allow_only(node, "DescribeConfigs", "--topic=*")
        hide_cluster(node)
        check()
    check()


def test_a_stalled_group_is_always_shown_but_only_the_group_status_command_fails(
    node: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    allow_only(node, "Describe", "--topic=visits", "--group=ward")
    hide_cluster(node)
    for words, code in (("", 0), ("topic visits", 0), ("group ward", 3)):
        assert run(["status", *words.split(), node.bootstrap]) == code
        printed = capsys.readouterr().out
        assert "Why is the group ward not advancing?" in printed
        assert "No problems" not in printed


def test_a_transaction_with_a_hidden_id_is_not_reported_as_hanging(
    node: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    with Producer(bootstrap_servers=node.bootstrap, transactional_id="billing") as producer:
        producer.begin_transaction()
        producer.send("visits", b"old", timestamp_ms=wall_ms() - 3_600_000)
        deny = ["--add", "--deny-principal=User:*", "--operation=Describe", "--transactional-id=*"]
        allow_only(node, "Write", "--transactional-id=billing")
        assert run(["acls", "--bootstrap-server", node.bootstrap, *deny]) == 0
        hide_cluster(node)
        assert run(["status", node.bootstrap]) == 0
        assert run(["status", "topic", "visits", node.bootstrap]) == 0
        assert "It is hanging" not in capsys.readouterr().out


def test_a_report_with_forbidden_checks_does_not_claim_that_there_are_no_problems(
    node: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    allow_only(node, "Describe", "--topic=visits")
    hide_cluster(node)
    run(["groups", "delete", "ward", "--yes", node.bootstrap])
    assert run(["status", node.bootstrap]) == 0
    assert "The remaining checks passed." in capsys.readouterr().out
