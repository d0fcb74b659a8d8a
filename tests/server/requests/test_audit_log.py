"""Tests that the audit log is bounded in size and hides secret configuration values."""

import json
import stat
from pathlib import Path
from typing import Any

from ottla.protocol.authorization import ANONYMOUS, Operation, Principal, Resource, ResourceType, Session
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.messages.config_record import ConfigRecord
from ottla.protocol.wire.messages.partition_change_record import PartitionChangeRecord
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.server.core.metadata.image import EMPTY
from ottla.server.core.metadata.loader import MetadataLoader
from ottla.server.core.security.authorizer import Decision
from ottla.server.node.security.audit_file import append_line
from ottla.server.requests.audit_log import AuditLog
from ottla.server.requests.audited_changes import AuditedChange, changes
from ottla.server.runtime.loop.clock import Clock

TOPIC = Resource(ResourceType.TOPIC, "topic")


class Written:
    """An audit log whose lines and time tests control."""

    def __init__(self) -> None:
        self.lines: list[dict[str, Any]] = []
        self.now_s = 0.0
        clock = Clock(mono_s=lambda: self.now_s, wall_s=lambda: 1_766_400_000.5)
        self.log = AuditLog(lambda line: self.lines.append(json.loads(line)), clock)

    def deny(self, user: str, times: int = 1) -> None:
        session = Session(Principal("User", user), "10.0.0.1")
        for _ in range(times):
            self.log.decision(Decision(False, "DefaultDeny"), session, Operation.READ, TOPIC, "Fetch")


def test_a_constantly_denied_client_cannot_fill_the_disk() -> None:
    written = Written()
    written.deny("alice", times=1_000)
    written.deny("bob")
    written.now_s = 1
    written.deny("bob")
    assert [line["event"] for line in written.lines] == [*["denied"] * 21, "omitted", "denied"]
    assert written.lines[-2]["client"] == "User:alice at 10.0.0.1"
    assert written.lines[-2]["count"] == 980


def test_logins_are_recorded() -> None:
    written = Written()
    written.log.login(Session(ANONYMOUS, "10.0.0.1"), "SECURE", "SCRAM-SHA-256")
    written.log.record_failed_login(
        "10.0.0.1", "SECURE", "SCRAM-SHA-256", "unknown user or wrong password", "eve"
    )
    common = {
        "time": "2025-12-22T10:40:00.500Z",
        "host": "10.0.0.1",
        "listener": "SECURE",
        "mechanism": "SCRAM-SHA-256",
    }
    assert written.lines == [
        {**common, "event": "login", "principal": "User:ANONYMOUS"},
        {**common, "event": "failed login", "user": "eve", "reason": "unknown user or wrong password"},
    ]


def test_only_values_known_to_be_public_are_recorded() -> None:
    values = {
        "log.cleaner.threads": "2",
        "ssl.key.password": "canary",
        "listener.name.secure.scram-sha-256.sasl.jaas.config": "canary",
        "a.key.of.a.plugin": "canary",
    }
    loader = MetadataLoader(EMPTY)
    records = [
        ConfigRecord(resource_type=4, resource_name="1", name=name, value=value)
        for name, value in values.items()
    ]
    loader.load_batch(records, 0, 0, 0)
    delta = loader.publish()
    assert delta is not None
    (change,) = changes(delta)
    assert change.after == dict.fromkeys(values, "[hidden]") | {"log.cleaner.threads": "2"}


def test_an_hour_of_denied_requests_logs_less_than_a_megabyte() -> None:
    written, longest = Written(), Resource(ResourceType.TOPIC, "a" * 32_767)
    session = Session(Principal("User", "eve"), "10.0.0.1")
    for second in range(0, 3_600, 10):
        written.now_s = second
        for _ in range(25):
            written.log.decision(Decision(False, "DefaultDeny"), session, Operation.READ, longest, "Fetch")
    assert len(json.dumps(written.lines)) < 1_000_000


def test_logins_are_still_recorded_for_a_constantly_denied_client() -> None:
    written = Written()
    written.deny("eve", times=2_000)
    written.log.login(Session(Principal("User", "eve"), "10.0.0.1"), "SECURE", "PLAIN")
    assert written.lines[-1]["event"] == "login"


def test_other_local_users_cannot_read_the_file(tmp_path: Path) -> None:
    append_line(str(tmp_path / "audit.log"), "")
    assert not (tmp_path / "audit.log").stat().st_mode & stat.S_IRWXO


def test_a_reassignment_is_recorded_with_the_old_and_new_replicas() -> None:
    topic_id = Uuid(b"t" * 16)
    created = PartitionRecord(partition_id=0, topic_id=topic_id, replicas=[1], isr=[1], leader=1)
    loader = MetadataLoader(EMPTY)
    loader.load_batch([TopicRecord(name="orders", topic_id=topic_id), created], 0, 0, 0)
    loader.publish()

    reassigned = PartitionChangeRecord(partition_id=0, topic_id=topic_id, replicas=[1, 2])
    loader.load_batch([reassigned], 2, 0, 0)
    delta = loader.publish()
    assert delta is not None
    assert list(changes(delta)) == [
        AuditedChange("partition", "orders-0", {"replicas": (1,)}, {"replicas": (1, 2)})
    ]
