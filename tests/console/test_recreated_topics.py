"""Tests for a topic that is deleted and recreated while a page is open."""

import html
import re
import time
from collections.abc import Iterator
from functools import partial

import pytest

from ottla.client.blocking import Admin, Producer
from ottla.protocol.ids import TopicPartition
from ottla.testing import Kafka
from tests.support.console import Shown, Visitor
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


@pytest.fixture
def admin(kafka: Kafka) -> Iterator[Admin]:
    with Admin(bootstrap_servers=kafka.bootstrap) as opened:
        yield opened


def hidden_fields(shown: Shown, action: str) -> dict[str, str]:
    (form, *_) = re.findall(rf'<form[^>]*action="{action}".*?</form>', shown.html, re.DOTALL)[::-1]
    return {
        name: html.unescape(value) for name, value in re.findall(r'"hidden" name="(\w+)" value="(.*?)"', form)
    }


def create_again(admin: Admin, topic: str) -> None:
    admin.delete_topics([topic])
    admin.create_topic(topic, 1)
    wait_until(lambda: topic in [each.name for each in admin.list_topics()])


@pytest.mark.parametrize("action", ["delete", "settings", "partitions"])
def test_a_stale_dialog_does_not_change_a_recreated_topic(
    kafka: Kafka, admin: Admin, visitor: Visitor, action: str
) -> None:
    topic = kafka.topic()
    path, typed = f"/topics/{topic}/{action}", {"name": topic, "key": "retention.ms", "partitions": 2}
    page = (
        f"{path}/preview?key=retention.ms&value=1d"
        if path.endswith("/settings")
        else f"/topics/{topic}/settings/{action}?partitions=2"
    )
    old = hidden_fields(visitor.get(page), path)
    create_again(admin, topic)
    assert visitor.post(path, **(old | typed)).status == 409
    new = hidden_fields(visitor.get(page), path)
    assert visitor.post(path, **(new | typed)).status == 303


def test_a_stale_reset_does_not_skip_messages_in_a_recreated_topic(
    kafka: Kafka, admin: Admin, visitor: Visitor
) -> None:
    topic = kafka.topic()
    path, start = f"/groups/{topic}/offsets", {TopicPartition(topic, 0): 0}
    kafka.produce(topic, b"a", b"b")
    admin.alter_group_offsets(topic, start)
    old = hidden_fields(visitor.get(path, to="latest"), path)
    create_again(admin, topic)
    admin.alter_group_offsets(topic, start)
    assert visitor.post(path, **old).status == 409
    assert visitor.post(path, **hidden_fields(visitor.get(path, to="latest"), path)).status == 303


def test_the_time_lag_is_computed_from_the_recreated_topic(
    kafka: Kafka, admin: Admin, visitor: Visitor
) -> None:
    def shows(days: int) -> bool:
        visitor.get(f"/groups/{topic}/offsets", to="latest")  # waits for a poll, which may have begun earlier
        return f"No members 1 {days} d" in visitor.get("/groups", q=topic).text

    topic = kafka.topic()
    for days in (3, 5):
        create_again(admin, topic)
        with Producer(bootstrap_servers=kafka.bootstrap) as producer:
            producer.enqueue(topic, b"x", timestamp_ms=int(time.time() - days * 86_400 - 60) * 1000)
        admin.alter_group_offsets(topic, {TopicPartition(topic, 0): 0})
        wait_until(partial(shows, days))
