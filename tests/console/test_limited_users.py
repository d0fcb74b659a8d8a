"""Tests for pages that depend on one user's permissions."""

from collections.abc import Iterator

import pytest

from ottla.client.blocking import Producer
from ottla.testing import Kafka
from tests.console.test_access import logged_in
from tests.support.console import Visitor, console
from tests.support.guarded import guarded_broker
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def site() -> Iterator[tuple[Kafka, Visitor]]:
    with guarded_broker() as (kafka, keys), console("", keys) as anonymous:
        yield kafka, logged_in(anonymous, "root")


def allow_reading(root: Visitor, user: str, topic: str) -> None:
    acl = {"resource_type": "TOPIC", "pattern_type": "LITERAL", "permission_type": "ALLOW", "host": "*"}
    root.post("/access/acls", principal=user, resource_name=topic, operation="READ", confirmed="on", **acl)
    wait_until(lambda: topic in root.get("/access/acls").text)


def test_a_users_permissions_are_the_acls_that_apply_to_that_user(site: tuple[Kafka, Visitor]) -> None:
    _, root = site
    topics = {"ana": "own-topic", "*": "shared-topic", "anabel": "longer-name", "Ana": "other-case"}
    for user, topic in topics.items():
        allow_reading(root, user, topic)

    assert 'href="/access/acls?principal=User%3Aana"' in root.get("/access").html
    text = root.get("/access/acls", principal="User:ana").text
    assert [topic for topic in topics.values() if topic in text] == ["own-topic", "shared-topic"]


def test_a_transaction_whose_id_is_hidden_is_not_called_hanging(site: tuple[Kafka, Visitor]) -> None:
    kafka, root = site
    topic = kafka.topic()
    allow_reading(root, "ana", topic)
    ana = logged_in(root, "ana")
    producer = Producer(bootstrap_servers=kafka.bootstrap, transactional_id="pay")
    with producer, producer.transaction():
        producer.send(topic, b"1")
        assert "pay Ongoing" in root.get("/transactions").text
        text = ana.get("/transactions").text

    assert f"Unknown {topic}-0" in text
    assert "You don't have permission to describe" in text
    assert "Hanging" not in text
    assert "Critical" not in text
