"""Tests that a command never reports success for a change that the brokers rejected."""

import re
from collections.abc import Iterator

import pytest

from ottla.cli.main import run
from ottla.client import TopicPartition
from ottla.client.admin import Acl, AclFilter, Operation, PatternType, PermissionType, ResourceType
from ottla.client.blocking import Admin, Producer
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.testing import Kafka, broker
from tests.support.waiting import wait_until


@pytest.fixture(scope="module")
def kafka() -> Iterator[Kafka]:
    """A broker with a topic and a group `ward`, which the user may only describe, and a write-only topic."""
    allowed = [
        (ResourceType.TOPIC, "inbox", Operation.WRITE),
        (ResourceType.TOPIC, "ward", Operation.DESCRIBE),
        (ResourceType.TOPIC, "ward", Operation.DESCRIBE_CONFIGS),
        (ResourceType.GROUP, "ward", Operation.DESCRIBE),
        (ResourceType.CLUSTER, "kafka-cluster", Operation.DESCRIBE),
        (ResourceType.CLUSTER, "kafka-cluster", Operation.CLUSTER_ACTION),  # the broker is anonymous too
    ]
    acls = [
        Acl(kind, name, PatternType.LITERAL, "User:ANONYMOUS", "*", operation, PermissionType.ALLOW)
        for kind, name, operation in allowed
    ]
    with broker(authorizer_class_name=STANDARD_AUTHORIZER, allow_everyone_if_no_acl_found="true") as running:
        with Admin(bootstrap_servers=running.bootstrap) as admin:
            admin.create_topic("ward")
            admin.create_topic("inbox", partitions=2)
            admin.alter_group_offsets("ward", {TopicPartition("ward", 0): 0})
            admin.create_acls(acls)
            wait_until(lambda: len(admin.describe_acls(AclFilter())), equals=len(acls))
        yield running


@pytest.mark.parametrize(
    "line",
    [
        "topics alter-config ward --set retention.ms=30d --yes",
        "topics add-partitions ward --num 1 --yes",
        "topics empty ward --yes",
        "topics delete ward --yes",
        "groups reset-offsets ward --to end --yes",
        "groups delete ward --yes",
        "produce ward --key bed-1 --tombstone --no-schema",
    ],
)
def test_an_unauthorized_change_fails(kafka: Kafka, capsys: pytest.CaptureFixture[str], line: str) -> None:
    assert run([*line.split(), kafka.bootstrap]) == 1
    assert re.search("(?i)authorization failed|not authorized|needs the permission", capsys.readouterr().err)


def test_produce_warns_that_values_may_remain_if_a_tombstone_key_lookup_is_unauthorized(
    kafka: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        producer.send("inbox", b"72", key=b"bed-1")
    assert run(["produce", "inbox", "--key=bed-1", "--tombstone", "--no-schema", "-b", kafka.bootstrap]) == 3
    output = capsys.readouterr()
    assert ("Wrote 1 tombstone" in output.out, "may remain" in output.err) == (True, True)
