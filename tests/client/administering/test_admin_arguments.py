"""Tests that `Admin` accepts convenient argument types and rejects invalid ones clearly."""

import inspect
from collections.abc import Iterator
from typing import Any

import pytest

from ottla.client import Topic, TopicAlreadyExists, TopicPartition
from ottla.client.admin import GroupNotEmpty
from ottla.client.blocking import Admin, Consumer, Producer
from tests.support.waiting import wait_until

METHODS = [name for name in vars(Admin) if not name.startswith("_") and name not in ("start", "close")]


@pytest.fixture
def admin(bootstrap: str) -> Iterator[Admin]:
    with Admin(bootstrap_servers=bootstrap) as started:
        yield started


def test_creating_an_existing_topic_fails_unless_exist_ok_is_set(admin: Admin, topic: str) -> None:
    admin.create_topic(topic)
    admin.create_topic(topic, exist_ok=True)
    with pytest.raises(TopicAlreadyExists):
        admin.create_topic(topic)


def test_admin_accepts_a_topic_object_and_numeric_config_values(admin: Admin, topic: str) -> None:
    typed = Topic(topic, value=int)
    admin.create_topic(typed, 2, configs={"retention.ms": 60_000, "preallocate": False})
    wait_until(lambda: topic in [each.name for each in admin.list_topics()])
    admin.alter_configs(typed, {"min.cleanable.dirty.ratio": 0.25})
    admin.create_partitions({typed: 3})
    wait_until(lambda: len(admin.describe_topics([typed])[0].partitions), equals=3)
    values = {each.name: each.value for each in admin.describe_configs([typed])[typed]}
    assert (values["retention.ms"], values["min.cleanable.dirty.ratio"]) == ("60000", "0.25")
    admin.delete_topics([typed])


def test_changing_the_offsets_of_an_active_group_raises_an_error(ottla_servers: str, topic: str) -> None:
    with Producer(bootstrap_servers=ottla_servers) as producer:
        producer.send(topic, "72")
    with (
        Admin(bootstrap_servers=ottla_servers) as admin,
        Consumer(
            topic, bootstrap_servers=ottla_servers, group_id=topic, auto_offset_reset="earliest"
        ) as member,
    ):
        next(member)
        with pytest.raises(GroupNotEmpty):
            admin.alter_group_offsets(topic, {TopicPartition(topic, 0): 0})


def test_a_string_is_not_treated_as_a_list_of_characters() -> None:
    with pytest.raises(TypeError, match=r"topics must be Sequence\[.*, not str\."):
        Admin().delete_topics("abc")


@pytest.mark.parametrize("name", METHODS)
def test_every_method_names_the_invalid_argument_that_it_rejects(name: str) -> None:
    method: Any = getattr(Admin(), name)
    if parameters := list(inspect.signature(method).parameters):
        with pytest.raises(TypeError, match=f"^{parameters[0]} must be "):
            method(**dict.fromkeys(parameters, object()))


def test_a_closed_admin_client_rejects_calls(ottla_servers: str) -> None:
    with Admin(bootstrap_servers=ottla_servers) as admin:
        admin.start()
    admin.close()
    with pytest.raises(RuntimeError, match="The client is closed"):
        admin.list_topics()
