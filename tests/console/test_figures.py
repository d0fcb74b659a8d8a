"""Tests that the figures on a page are consistent with each other."""

import re
from collections.abc import Iterator

import pytest

from ottla.client.blocking import Admin, Producer
from ottla.protocol.ids import TopicPartition
from ottla.testing import Kafka, broker
from tests.support.console import Visitor
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

VITALS = TopicPartition("vitals", 0)


@pytest.fixture
def kafka() -> Iterator[Kafka]:
    """A broker of its own, because the overview has sums over all topics."""
    with broker() as running:
        yield running


@pytest.fixture(autouse=True)
def admin(kafka: Kafka) -> Iterator[Admin]:
    """The topic `vitals` has ten messages, and the group `ward` has read four."""
    with Admin(bootstrap_servers=kafka.bootstrap) as opened:
        opened.create_topic("vitals", 1)
        write(kafka, 10)
        opened.alter_group_offsets("ward", {VITALS: 4})
        yield opened


def write(kafka: Kafka, count: int) -> None:
    with Producer(bootstrap_servers=kafka.bootstrap) as producer:
        for _ in range(count):
            producer.enqueue("vitals", b"72")


def text_with(visitor: Visitor, path: str, expected: str) -> str:
    """Return the first version of a page that contains `expected`."""
    return wait_until(lambda: text if expected in (text := visitor.get(path).text) else "")


def test_the_overview_counts_internal_topics_and_their_partitions_separately(visitor: Visitor) -> None:
    text = visitor.get("/").text
    [internal] = re.findall(r"Topics 1 and 1 internal Partitions 1 and (\d+) internal", text)
    [(leads, replicas)] = re.findall(r"broker, controller \S+ (\d+) (\d+)", text)
    assert int(leads) == int(replicas) == 1 + int(internal)


def test_overview_totals_update_together_with_the_tables(kafka: Kafka, visitor: Visitor) -> None:
    visitor.get("/")
    write(kafka, 5)
    text = text_with(visitor, "/", "ward 0 11")
    [size] = re.findall(r"vitals \S+ (\d+ B)", text)
    assert "unread messages 11" in text
    assert f"Size without internal topics {size}" in text


def test_the_topic_size_updates_together_with_its_partitions(kafka: Kafka, visitor: Visitor) -> None:
    visitor.get("/topics/vitals")
    write(kafka, 5)
    text = text_with(visitor, "/topics/vitals", "Messages 15")
    [size] = re.findall(r"0 15 15 (\d+ B)", text)
    assert f"Size {size}" in text


def test_a_group_page_explains_why_lag_is_lower_than_the_offsets_suggest(
    admin: Admin, visitor: Visitor
) -> None:
    admin.delete_records({VITALS: 7})
    text = visitor.get("/groups/ward").text
    assert "unread messages 3" in text
    assert "deleted messages have offsets, but don't count as lag" in text


def test_a_reset_preview_counts_unread_messages_that_were_deleted_as_skipped(
    admin: Admin, visitor: Visitor
) -> None:
    admin.delete_records({VITALS: 7})
    text = visitor.get("/groups/ward/offsets", to="latest").text
    assert "Skips 6" in text
    assert "Messages to skip: 6." in text
