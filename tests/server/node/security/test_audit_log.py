"""Tests that the audit log records who changed what and who was denied what, without exposing secrets."""

import asyncio
import json
import os
import socket
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from ottla.protocol.acls import ALL_OPERATIONS, PatternType, PermissionType
from ottla.protocol.authorization import ResourceType
from ottla.protocol.wire.messages import alter_client_quotas_request as quotas
from ottla.protocol.wire.messages import alter_user_scram_credentials_request as scram
from ottla.protocol.wire.messages import incremental_alter_configs_request as configs
from ottla.protocol.wire.messages.create_acls_request import AclCreation, CreateAclsRequest
from ottla.protocol.wire.messages.create_partitions_request import (
    CreatePartitionsRequest,
    CreatePartitionsTopic,
)
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest, DeleteTopicState
from ottla.protocol.wire.messages.describe_groups_request import DescribeGroupsRequest
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.server.config.broker_values import BrokerValues
from ottla.server.node.security import audit_file
from ottla.server.node.storage.log_directories import StorageError
from ottla.server.runtime.loop.clock import Clock
from tests.server.requests.node_in_process import Client, a_node

TIMEOUT_MS = 10_000


@pytest.fixture(scope="module")
def events(tmp_path_factory: pytest.TempPathFactory) -> list[dict[str, Any]]:
    """What a node writes while a client changes everything once and is refused once."""
    path = tmp_path_factory.mktemp("audit") / "audit.log"
    settings = {
        "ottla_audit_log_file": str(path),
        "authorizer_class_name": STANDARD_AUTHORIZER,
        "allow_everyone_if_no_acl_found": "true",
    }

    async def run() -> None:
        async with a_node(**settings) as node, node.connection() as client:
            await node.create_topic("orders")
            await _change_everything(client)
            request = DescribeGroupsRequest(groups=["secret"])
            while not (await client.ask("describe_groups", 5, request)).groups[0].error_code:
                pass  # the denial is not effective yet

    asyncio.run(run())
    return [json.loads(line) for line in path.read_text().splitlines()]


async def _change_everything(client: Client) -> None:
    topic = CreatePartitionsTopic(name="orders", count=3, assignments=None)
    await client.ask("create_partitions", 3, CreatePartitionsRequest(topics=[topic], timeout_ms=TIMEOUT_MS))
    config = configs.AlterableConfig(name="retention.ms", value="1000")
    resource = configs.AlterConfigsResource(resource_type=2, resource_name="orders", configs=[config])
    request = configs.IncrementalAlterConfigsRequest(resources=[resource])
    await client.ask("incremental_alter_configs", 1, request)
    credential = scram.ScramCredentialUpsertion(
        name="alice", mechanism=1, iterations=4096, salt=b"canary", salted_password=b"canary"
    )
    credentials = scram.AlterUserScramCredentialsRequest(deletions=[], upsertions=[credential])
    await client.ask("alter_user_scram_credentials", 0, credentials)
    quota = quotas.EntryData(
        entity=[quotas.EntityData(entity_type="user", entity_name="alice")],
        ops=[quotas.OpData(key="producer_byte_rate", value=1000.0)],
    )
    await client.ask("alter_client_quotas", 1, quotas.AlterClientQuotasRequest(entries=[quota]))
    denial = AclCreation(
        resource_type=ResourceType.GROUP,
        resource_name="secret",
        resource_pattern_type=PatternType.LITERAL,
        principal="User:*",
        host="*",
        operation=ALL_OPERATIONS,
        permission_type=PermissionType.DENY,
    )
    await client.ask("create_acls", 3, CreateAclsRequest(creations=[denial]))
    deleted = DeleteTopicsRequest(topics=[DeleteTopicState(name="orders")], timeout_ms=TIMEOUT_MS)
    await client.ask("delete_topics", 6, deleted)


def test_each_change_is_logged_with_its_old_and_new_values(events: list[dict[str, Any]]) -> None:
    for event in events:
        for values in (event.get("before"), event.get("after")):
            if values is not None:
                values.pop("id", None)
    changes = [event for event in events if event["event"] == "changed"]
    assert {(change["principal"], change["host"]) for change in changes} == {("User:ANONYMOUS", "127.0.0.1")}
    assert [(change["request"], change["kind"], change["before"], change["after"]) for change in changes] == [
        ("CreateTopics", "topic", None, {"partitions": 1}),
        ("CreatePartitions", "topic", {"partitions": 1}, {"partitions": 3}),
        ("IncrementalAlterConfigs", "configuration", {"retention.ms": None}, {"retention.ms": "1000"}),
        ("AlterUserScramCredentials", "credential", None, {"iterations": 4096}),
        ("AlterClientQuotas", "quota", {"producer_byte_rate": None}, {"producer_byte_rate": 1000.0}),
        (
            "CreateAcls",
            "acl",
            None,
            {
                "permission": "DENY",
                "principal": "User:*",
                "host": "*",
                "operation": "ALL",
                "resource": "Group:secret",
                "pattern": "LITERAL",
            },
        ),
        ("DeleteTopics", "topic", {"partitions": 3}, None),
        ("DeleteTopics", "configuration", {"retention.ms": "1000"}, {"retention.ms": None}),
    ]


def test_a_denied_request_is_logged_with_the_matching_rule(events: list[dict[str, Any]]) -> None:
    (denied,) = (event for event in events if event["event"] == "denied")
    assert denied["request"] == "DescribeGroups"
    assert (denied["operation"], denied["resource"]) == ("DESCRIBE", "Group:secret")
    assert denied["rule"] == (
        "MatchingAcl(acl=StandardAcl[resourceType=GROUP, resourceName=secret, patternType=LITERAL, "
        "principal=User:*, host=*, operation=ALL, permissionType=DENY])"
    )


def test_allowed_changes_are_logged_with_the_matching_rule(events: list[dict[str, Any]]) -> None:
    allowed = [(event["operation"], event["rule"]) for event in events if event["event"] == "allowed"]
    assert ("DELETE", "DefaultAllow") in allowed


def test_secrets_are_not_logged(events: list[dict[str, Any]]) -> None:
    assert "canary" not in json.dumps(events)


def test_an_unwritable_file_is_reported_at_startup(tmp_path: Path) -> None:
    values = BrokerValues({"ottla.audit.log.file": str(tmp_path / "missing" / "audit.log")})
    with pytest.raises(StorageError, match=r"Can't write the audit log .*: No such file or directory"):
        audit_file.open_audit_log(values, Clock())


def test_a_full_file_is_rotated(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(audit_file, "BYTES_MAX", 10)
    path = tmp_path / "audit.log"
    for number in range(12):
        audit_file.append_line(str(path), f"line {number:04}\n")
    assert not path.exists()
    assert (tmp_path / "audit.log.1").read_text() == "line 0011\n"
    assert (tmp_path / "audit.log.9").read_text() == "line 0003\n"
    assert len(list(tmp_path.iterdir())) == 9


def test_the_audit_log_can_be_a_pipe_such_as_container_stdout(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    with os.fdopen(os.open(tmp_path / "pipe", os.O_RDONLY | os.O_NONBLOCK), "rb") as pipe:
        audit_file.append_line(str(tmp_path / "pipe"), "{}\n")
        assert pipe.read() == b"{}\n"


@pytest.mark.parametrize("stream", ["stdout", "stderr"])
def test_the_audit_log_can_be_a_standard_stream_that_cannot_be_reopened(stream: str) -> None:
    code = f"from {audit_file.__name__} import append_line; append_line('/dev/{stream}', 'event')"
    journal, output = socket.socketpair()
    with journal, output:
        subprocess.run(
            [sys.executable, "-c", code], stdout=output.fileno(), stderr=output.fileno(), check=True
        )
        assert journal.recv(100) == b"event"
