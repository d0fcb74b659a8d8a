"""Tests that authenticated users can do only what their ACLs allow."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from confluent_kafka import (
    Consumer,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    NewTopic,
    ResourcePatternType,
    ResourceType,
)

from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from tests.support.nodes.ottla_node import OttlaNode, ottla_node
from tests.support.oracle.ports import free_ports

TIMEOUT_S = 30
_LITERAL, _ALLOW = ResourcePatternType.LITERAL, AclPermissionType.ALLOW
MAY_WRITE = ResourceType.TOPIC, "orders", _LITERAL, "User:ana", "*", AclOperation.WRITE, _ALLOW
MAY_JOIN = ResourceType.GROUP, "group", _LITERAL, "User:ana", "*", AclOperation.READ, _ALLOW


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OttlaNode]:
    """A node with the topic `orders`. The user `ana` may write to it."""
    clients, controller = free_ports(2)
    module = "org.apache.kafka.common.security.plain.PlainLoginModule required"
    properties = {
        "listeners": f"CLIENTS://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{controller}",
        "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "inter.broker.listener.name": "CLIENTS",
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{controller}",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "plain.sasl.jaas.config": (
            f'{module} username="node" password="n0de" user_node="n0de" user_ana="secret";'
        ),
        "authorizer.class.name": STANDARD_AUTHORIZER,
        "super.users": "User:node",
    }
    overrides = [f"{name}={value}" for name, value in properties.items()]
    directory: Path = tmp_path_factory.mktemp("permissions")
    with ottla_node(directory, port=clients, overrides=overrides) as running:
        admin = AdminClient(_settings(running, "node", "n0de"))
        admin.create_topics([NewTopic("orders", 1, 1)])["orders"].result(TIMEOUT_S)
        for created in admin.create_acls([AclBinding(*MAY_WRITE), AclBinding(*MAY_JOIN)]).values():
            created.result(TIMEOUT_S)
        yield running


def _settings(node: OttlaNode, user: str, password: str) -> dict[str, str | int | float | bool]:
    return {
        "bootstrap.servers": node.bootstrap,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.username": user,
        "sasl.password": password,
    }


def _write_error(producer: Producer) -> KafkaError | None:
    """Write a record. Returns the error, or None."""
    errors: list[KafkaError | None] = []
    producer.produce("orders", b"value", on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(TIMEOUT_S) == 0
    return errors[0]


def test_a_user_may_write_but_not_read(node: OttlaNode) -> None:
    settings = _settings(node, "ana", "secret")
    assert _write_error(Producer(settings)) is None
    consumer = Consumer({**settings, "group.id": "group"})
    consumer.assign([TopicPartition("orders", 0, 0)])
    message = consumer.poll(TIMEOUT_S)
    consumer.close()
    assert message is not None
    error = message.error()
    assert error is not None
    assert error.code() == KafkaError.TOPIC_AUTHORIZATION_FAILED


def test_the_controller_authorizes_the_user_rather_than_the_forwarding_broker(node: OttlaNode) -> None:
    admin = AdminClient(_settings(node, "ana", "secret"))
    with pytest.raises(KafkaException) as refusal:
        admin.create_topics([NewTopic("new", 1, 1)])["new"].result(TIMEOUT_S)
    assert refusal.value.args[0].code() == KafkaError.TOPIC_AUTHORIZATION_FAILED


def test_a_revoked_permission_stops_a_connected_producer(node: OttlaNode) -> None:
    producer, admin = Producer(_settings(node, "ana", "secret")), AdminClient(_settings(node, "node", "n0de"))
    assert _write_error(producer) is None
    (deleted,) = admin.delete_acls([AclBindingFilter(*MAY_WRITE)]).values()
    assert deleted.result(TIMEOUT_S) == [AclBinding(*MAY_WRITE)]
    error = _write_error(producer)
    assert error is not None
    assert error.code() == KafkaError.TOPIC_AUTHORIZATION_FAILED
