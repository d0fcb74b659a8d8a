"""Fixtures that run the client tests against both Ottla and Apache Kafka."""

from collections.abc import Iterator
from typing import NamedTuple
from uuid import uuid4

import pytest

from ottla.testing import broker
from tests.support.oracle.apache_kafka import OLDEST, apache_kafka

_APACHE = pytest.mark.needs("kafka")
_OLDEST = [pytest.mark.needs(f"kafka-{OLDEST}"), pytest.mark.slow]
_NO_RETENTION = {"log.retention.ms": "-1"}
"""Tests write records with old timestamps, which the next retention check would delete."""


@pytest.fixture(scope="package")
def ottla_servers() -> Iterator[str]:
    with broker(offsets_topic_num_partitions=3, log_retention_ms=-1) as running:
        yield running.bootstrap


@pytest.fixture(scope="package")
def apache_servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with apache_kafka(tmp_path_factory.mktemp("kafka"), overrides=_NO_RETENTION) as node:
        yield node.bootstrap


@pytest.fixture(scope="package")
def oldest_servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with apache_kafka(tmp_path_factory.mktemp("oldest"), version=OLDEST, overrides=_NO_RETENTION) as node:
        yield node.bootstrap


@pytest.fixture(
    params=["ottla", pytest.param("apache", marks=_APACHE), pytest.param("oldest", marks=_OLDEST)]
)
def bootstrap(request: pytest.FixtureRequest) -> str:
    """The address of a node."""
    servers: str = request.getfixturevalue(f"{request.param}_servers")
    return servers


class GroupBroker(NamedTuple):
    """A node, and the protocol for groups to use with it."""

    bootstrap: str
    protocol: str


@pytest.fixture(
    params=[
        ("ottla", "classic"),
        ("ottla", "consumer"),
        pytest.param(("apache", "classic"), marks=_APACHE),
        pytest.param(("apache", "consumer"), marks=_APACHE),
        pytest.param(("oldest", "classic"), marks=_OLDEST),
        pytest.param(("oldest", "consumer"), marks=_OLDEST),
    ],
    ids=" ".join,
)
def groups(request: pytest.FixtureRequest) -> GroupBroker:
    name, protocol = request.param
    return GroupBroker(request.getfixturevalue(f"{name}_servers"), protocol)


@pytest.fixture
def topic() -> str:
    """The name of a topic that the first record creates."""
    return f"t-{uuid4().hex}"
