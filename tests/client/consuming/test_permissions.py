"""Tests that authorization errors name the topic, because a service uses several."""

from collections.abc import Iterator
from typing import Any
from uuid import uuid4

import pytest

from ottla.client import AuthorizationFailed
from ottla.client.admin import Acl, AclFilter, Operation, PatternType, PermissionType, ResourceType
from ottla.client.blocking import Admin, Consumer, ShareConsumer
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.testing import Kafka, broker
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def node() -> Iterator[Kafka]:
    with broker(authorizer_class_name=STANDARD_AUTHORIZER, allow_everyone_if_no_acl_found="true") as started:
        yield started


def topic_with_only(node: Kafka, operation: Operation) -> str:
    topic = node.topic(partitions=1)
    resource = ResourceType.TOPIC, topic, PatternType.LITERAL
    acl = Acl(*resource, "User:ANONYMOUS", "*", operation, PermissionType.ALLOW)
    with Admin(bootstrap_servers=node.bootstrap) as admin:
        admin.create_acls([acl])
        wait_until(lambda: acl in admin.describe_acls(AclFilter()))
    return topic


@pytest.mark.parametrize("class_", [Consumer, ShareConsumer])
def test_a_read_authorization_error_names_the_topic(node: Kafka, class_: Any) -> None:
    topic = topic_with_only(node, Operation.DESCRIBE)
    with (
        pytest.raises(AuthorizationFailed, match=topic),
        class_(topic, bootstrap_servers=node.bootstrap, group_id=uuid4().hex) as consumer,
    ):
        next(consumer)


def test_a_write_authorization_error_names_the_dead_letter_topic(node: Kafka) -> None:
    def fail(record: object) -> None:
        raise ValueError

    topic, letters = node.topic(), topic_with_only(node, Operation.READ)
    node.produce(topic, b"order")
    with (
        pytest.raises(AuthorizationFailed, match=letters),
        Consumer(topic, bootstrap_servers=node.bootstrap) as consumer,
    ):
        consumer.process(fail, retry_delays_ms=[], dead_letter_topic=letters)
