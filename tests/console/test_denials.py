"""The console does not fill the brokers' audit log with the same denials."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import pytest

from ottla.client import TopicPartition
from ottla.client.blocking import Admin
from tests.console.test_access import allow, logged_in
from tests.overview.letters import write_letters
from tests.support.console import Visitor, console
from tests.support.guarded import guarded_broker
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

UPDATE = {"X-Ottla-Script": "1"}
TOPICS = ("lab", "lab.failed", "lab.failed.replay-state", "_backup-status")
LIVE_PAGES = (
    *("/", "/topics", "/topics/lab", "/topics/lab/settings", "/groups", "/groups/lab", "/brokers/1"),
    *("/map", "/dead-letters", "/transactions", "/access", "/access/acls"),
)


class Site(NamedTuple):
    """`ana` may see topics and a group, and do nothing else."""

    ana: Visitor
    root: Visitor
    audit_log: Path

    def denials(self) -> list[tuple[str, str]]:
        events = map(json.loads, self.audit_log.read_text().splitlines())
        return [(event["request"], event["resource"]) for event in events if event["event"] == "denied"]

    def poll(self) -> None:
        for path in LIVE_PAGES:
            assert self.ana.get(path, UPDATE).status in (200, 403), path
        self.ana.get("/metrics")


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    monkeypatch.setattr("ottla.server.requests.audit_log._REFUSALS_PER_SECOND_MAX", 1_000)
    log = tmp_path / "audit.log"
    with guarded_broker(ottla_audit_log_file=str(log)) as (kafka, keys), console("", keys) as anonymous:
        root = logged_in(anonymous, "root")
        with Admin(bootstrap_servers=kafka.bootstrap) as admin:
            for topic in TOPICS:
                admin.create_topic(topic)
                allow(root, "DESCRIBE", topic)
            admin.alter_group_offsets("lab", {TopicPartition("lab", 0): 0})
        allow(root, "DESCRIBE", "lab", "GROUP")
        kafka.produce("lab", b"result")
        write_letters(kafka.bootstrap, "lab.failed", None)
        yield Site(logged_in(anonymous, "ana"), root, log)


def test_polls_do_not_repeat_a_denied_request(site: Site) -> None:
    site.poll()
    first = site.denials()
    site.poll()
    assert ("DescribeLogDirs", "Cluster:kafka-cluster") in first
    assert site.denials()[len(first) :] == []


def test_logging_in_causes_no_denials(site: Site) -> None:
    assert site.denials() == []


def test_every_explicit_user_attempt_reaches_the_brokers_and_is_denied(site: Site) -> None:
    for _ in range(3):
        site.ana.get("/access/acls")
    assert site.denials().count(("DescribeAcls", "Cluster:kafka-cluster")) == 3


def test_live_updates_use_a_new_permission_after_the_page_is_reloaded(site: Site) -> None:
    assert "retention.ms" not in site.ana.get("/topics/lab/settings", UPDATE).text
    allow(site.root, "DESCRIBE_CONFIGS", "lab")
    wait_until(lambda: "retention.ms" in site.ana.get("/topics/lab/settings").text)
    assert "retention.ms" in site.ana.get("/topics/lab/settings", UPDATE).text


def test_polls_retry_after_the_backoff(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ottla.console.watching.denials._BACKOFF_S", 0)
    for _ in range(2):
        site.ana.get("/access/acls", UPDATE)
    assert site.denials().count(("DescribeAcls", "Cluster:kafka-cluster")) == 2
