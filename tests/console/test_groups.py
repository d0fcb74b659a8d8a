"""Tests for the group pages and the Prometheus lag metrics."""

import html
import re
import time
from base64 import b64encode
from collections.abc import Iterator
from datetime import UTC, datetime
from urllib.parse import urljoin

import pytest
from prometheus_client.parser import text_string_to_metric_families

from ottla.client.blocking import Admin, Consumer, Producer
from ottla.protocol.ids import TopicPartition
from ottla.testing import Kafka
from tests.console.conftest import Audit
from tests.support.console import Shown, Visitor, console
from tests.support.guarded import guarded_broker
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

WRITTEN_S = int(time.time()) - 3 * 86_400


@pytest.fixture
def admin(kafka: Kafka) -> Iterator[Admin]:
    with Admin(bootstrap_servers=kafka.bootstrap) as opened:
        yield opened


@pytest.fixture
def name(kafka: Kafka, admin: Admin) -> str:
    """A topic with ten messages from three days ago, one a second, and a group of its name at offset 4."""
    topic = kafka.topic()
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for second in range(10):
            producer.enqueue(topic, b"x", timestamp_ms=(WRITTEN_S + second) * 1000)
    admin.alter_group_offsets(topic, {TopicPartition(topic, 0): 4})
    return topic


def plan_of(shown: Shown) -> str:
    return html.unescape(re.findall(r'name="plan" value="(.*?)"', shown.html)[0])


def offset_of(admin: Admin, name: str) -> int:
    return admin.fetch_group_offsets(name)[TopicPartition(name, 0)].offset


def test_a_group_is_found_by_its_topic_with_its_lag_in_messages_and_time(visitor: Visitor, name: str) -> None:
    assert f"{name} No members 6 3 d 0 Classic" in visitor.get("/groups", q=name).text
    assert "Nothing matches." in visitor.get("/groups", q=name, kind="Share").text
    assert "It has no members, and 6 records are waiting." in visitor.get(f"/topics/{name}/why").text


def test_healthy_explanations_come_after_the_partitions(visitor: Visitor, kafka: Kafka, name: str) -> None:
    assert re.search("It has no members.*Committed offset", visitor.get(f"/groups/{name}").text)

    with Consumer(name, bootstrap_servers=kafka.bootstrap, group_id=name) as consumer:
        for _ in range(6):
            next(consumer)
        consumer.commit()
        healthy = r"10 10 127\.0\.0\.1 Explanations .*No records are waiting"
        wait_until(lambda: re.search(healthy, visitor.get(f"/groups/{name}").text), interval_s=0.2)


def test_every_reset_target_stays_within_the_partition_range(visitor: Visitor, name: str) -> None:
    seventh = datetime.fromtimestamp(WRITTEN_S + 7, UTC).replace(tzinfo=None).isoformat()
    for query, offset in (
        ({"to": "earliest"}, 0),
        ({"to": "latest"}, 10),
        ({"to": "offset", "offset": "99"}, 10),
        ({"to": "shift", "shift": "-1"}, 3),
        ({"to": "shift", "shift": "-9"}, 0),
        ({"to": "time", "time": seventh}, 7),
        ({"to": "time", "time": "2999-01-01T00:00"}, 10),
    ):
        assert plan_of(visitor.get(f"/groups/{name}/offsets", **query)) == f"{name}:0:4:{offset}", query


def test_a_reset_applies_the_previewed_offsets_despite_newer_records(
    visitor: Visitor, kafka: Kafka, admin: Admin, audit: Audit, name: str
) -> None:
    plan = plan_of(visitor.get(f"/groups/{name}/offsets", to="latest"))
    kafka.produce(name, b"later")
    assert visitor.post(f"/groups/{name}/offsets", plan=plan).status == 303
    assert offset_of(admin, name) == 10
    (entry,) = audit()
    assert (entry["action"], entry["offsets"]) == ("group.reset", {f"{name}-0": [4, 10]})


def test_a_reset_is_not_mistaken_for_progress(visitor: Visitor, name: str) -> None:
    assert visitor.post(f"/groups/{name}/offsets", plan=f"{name}:0:4:5").status == 303
    assert visitor.post(f"/groups/{name}/offsets", plan=f"{name}:0:5:6").status == 303
    assert "It has no members, and 4 records are waiting." in visitor.get(f"/groups/{name}").text


def test_a_preview_becomes_invalid_once_the_group_offsets_move(
    visitor: Visitor, admin: Admin, name: str
) -> None:
    plan = plan_of(visitor.get(f"/groups/{name}/offsets", to="earliest"))
    admin.alter_group_offsets(name, {TopicPartition(name, 0): 5})
    assert "have changed since the preview" in visitor.post(f"/groups/{name}/offsets", plan=plan).text
    assert offset_of(admin, name) == 5


def test_a_group_with_members_is_neither_reset_nor_deleted(visitor: Visitor, kafka: Kafka, name: str) -> None:
    with Consumer(name, bootstrap_servers=kafka.bootstrap, group_id=name, enable_auto_commit=False) as member:
        next(member)
        assert "Stop them first." in visitor.post(f"/groups/{name}/offsets", plan=f"{name}:0:4:0").text
        assert "Stop them first." in visitor.post(f"/groups/{name}/delete", name=name).text


def test_invalid_input_is_rejected_with_advice(visitor: Visitor, name: str) -> None:
    path = f"/groups/{name}/offsets"
    assert "Enter a date and a time." in visitor.get(path, to="time", time="noon").text
    assert "must be a whole number" in visitor.get(path, to="shift", shift="1e9").text
    assert "no such partition" in visitor.get(path, to="latest", partition=3).text
    assert [visitor.post(path, plan=plan).status for plan in ("", f"{name}:0:4:-1", f"{name}:9::0")] == [
        400,
        400,
        404,
    ]
    assert visitor.get("/groups/nobody").status == visitor.get(f"/groups/{name}/topology").status == 404


def test_a_read_only_console_cannot_change_groups(kafka: Kafka, name: str) -> None:
    with console(kafka.bootstrap, {"read.only": "true"}) as visitor:
        assert "Reset offsets" not in visitor.get(f"/groups/{name}").text
        assert visitor.post(f"/groups/{name}/offsets", plan=f"{name}:0:4:0").status == 403


def samples(visitor: Visitor, topic: str) -> dict[str, float]:
    families = text_string_to_metric_families(visitor.get("/metrics").html)
    return {
        each.name: each.value
        for family in families
        for each in family.samples
        if each.labels.get("topic") == topic
    }


def test_prometheus_metrics_report_lag_in_records_and_seconds(visitor: Visitor, name: str) -> None:
    assert samples(visitor, name) == {
        "kafka_consumergroup_lag": 6,
        "kafka_consumergroup_current_offset": 4,
        "kafka_consumergroup_group_lag_seconds": pytest.approx(time.time() - WRITTEN_S - 4, abs=30),
        "kafka_topic_partition_current_offset": 10,
        "kafka_topic_partition_oldest_offset": 0,
        "kafka_topic_partitions": 1,
        "kafka_topic_partition_leader": 1,
        "kafka_topic_partition_replicas": 1,
        "kafka_topic_partition_in_sync_replica": 1,
        "kafka_topic_partition_leader_is_preferred": 1,
        "kafka_topic_partition_under_replicated_partition": 0,
    }


def test_a_transaction_marker_does_not_count_as_lag_for_alerts(
    visitor: Visitor, kafka: Kafka, admin: Admin
) -> None:
    topic = kafka.topic()
    with (
        Producer(bootstrap_servers=kafka.bootstrap, transactional_id=topic) as producer,
        producer.transaction(),
    ):
        producer.send(topic, b"x")
    admin.alter_group_offsets(topic, {TopicPartition(topic, 0): 1})
    wait_until(lambda: samples(visitor, topic).get("kafka_topic_partition_current_offset") == 2)
    wait_until(lambda: samples(visitor, topic).get("kafka_consumergroup_lag") == 0)


def test_a_describe_only_user_sees_the_lag_but_not_its_age_and_cannot_make_changes() -> None:
    with (
        guarded_broker() as (kafka, keys),
        console("", keys) as root,
        Admin(bootstrap_servers=kafka.bootstrap) as admin,
    ):
        topic = kafka.topic()
        kafka.produce(topic, b"waits", b"waits")
        for group in ("ward", "secret"):
            admin.alter_group_offsets(group, {TopicPartition(topic, 0): 0})
        ana = Visitor(root.url)
        root.post("/login", name="root", password="secret")
        acl = {"principal": "ana", "pattern_type": "LITERAL", "host": "*", "permission_type": "ALLOW"}
        for kind, name in (("TOPIC", topic), ("GROUP", "ward")):
            root.post("/access/acls", **acl, operation="DESCRIBE", resource_type=kind, resource_name=name)
        ana.post("/login", name="ana", password="secret")
        wait_until(lambda: "It has no members, and 2 records are waiting." in ana.get("/groups/ward").text)
        assert (
            "secret"
            not in ana.get("/groups").text + ana.get("/metrics").html + ana.get(f"/topics/{topic}/why").text
        )
        scraped = Visitor(root.url).get(
            "/metrics", {"Authorization": f"Basic {b64encode(b'ana:secret').decode()}"}
        )
        assert 'kafka_consumergroup_lag{consumergroup="ward"' in scraped.html
        assert "kafka_consumergroup_group_lag_seconds" not in samples(ana, topic)
        assert ana.post("/groups/ward/offsets", plan=f"{topic}:0:0:1").status == 403
        assert ana.post("/groups/ward/delete", name="ward").status == 403


@pytest.mark.parametrize("group", [".", "..", "..~"])
def test_the_link_to_a_group_named_only_with_dots_works(
    visitor: Visitor, admin: Admin, name: str, group: str
) -> None:
    admin.alter_group_offsets(group, {TopicPartition(name, 0): 4})
    link = re.findall(rf'href="([^"]*)"[^>]*>{re.escape(group)}<', visitor.get("/groups", q=name).html)[0]
    assert f"Groups {group} No members" in visitor.get(urljoin("/", link)).text
