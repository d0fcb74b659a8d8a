"""Tests that every effective configuration key changes some component's settings."""

from collections.abc import Iterator, Mapping
from typing import Any

import pytest

from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.definitions import BROKER, TOPOLOGY_DESCRIPTIONS
from ottla.server.config.support import BROKER_SUPPORTED
from ottla.server.config.topic_defaults import topic_defaults
from ottla.server.core.controller.settings import Quorum
from ottla.server.core.log.config import LogConfig
from ottla.server.node.configuration.rules import NodeConfigRules
from ottla.server.node.configuration.settings import (
    broker_settings,
    controller_config,
    groups_config,
    metadata_log_config,
    quorum_config,
    quota_windows,
    replication_config,
    share_coordinator_config,
    shares_config,
    snapshot_retention,
    snapshot_schedule,
    transactions_config,
    upkeep_schedule,
)
from ottla.server.node.first_start.quick_start import Ports, single_node_properties

RULES = NodeConfigRules(BrokerValues({}))
GIVEN = {"node.id": "1", "process.roles": "broker,controller"}
TEXTS = {
    "compression.type": "gzip",
    "group.consumer.assignors": "range",
    "group.coordinator.rebalance.protocols": "classic",
    "group.consumer.migration.policy": "disabled",
    "group.share.min.delivery.count.limit": "3",
    "group.share.min.partition.max.record.locks": "200",
    "group.streams.topology.description.plugin.class": TOPOLOGY_DESCRIPTIONS,
    "log.cleanup.policy": "compact",
    "log.message.timestamp.type": "LogAppendTime",
}
"""Other values than the default, for keys for which no other value can be computed."""
OF_NODE_CONFIG = {
    "advertised.listeners",
    "broker.id",
    "controller.listener.names",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "inter.broker.listener.name",
    "listener.security.protocol.map",
    "listeners",
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    "process.roles",
    "security.inter.broker.protocol",
}
"""Keys that NodeConfig contains."""
OF_WHOLE_NODES = {
    "authorizer.class.name",
    "broker.heartbeat.interval.ms",
    "broker.rack",
    "connections.max.idle.ms",
    "controlled.shutdown.enable",
    "early.start.listeners",
    "errors.deadletterqueue.auto.create.topics.enable",
    "errors.deadletterqueue.topic.name.prefix",
    "initial.broker.registration.timeout.ms",
    "log.cleaner.backoff.ms",
    "log.cleaner.dedupe.buffer.size",
    "log.cleaner.enable",
    "log.cleaner.io.max.bytes.per.second",
    "log.dir.failure.timeout.ms",
    "max.connections",
    "max.connection.creation.rate",
    "max.connections.per.ip",
    "max.connections.per.ip.overrides",
    "max.incremental.fetch.session.cache.slots",
    "producer.id.expiration.ms",
    "server.max.startup.time.ms",
    "socket.listen.backlog.size",
    "socket.request.max.bytes",
}
"""Keys that are read where they are used. Their effects have tests of their own."""


OF_SECURITY = {name for name in BROKER_SUPPORTED if name.startswith(("ssl.", "sasl."))} | {
    "config.providers",
    "connection.failed.authentication.delay.ms",
    "connections.max.reauth.ms",
}
"""Keys of encryption and logins, which have tests of their own."""
OF_TIERING = {name for name in BROKER_SUPPORTED if name.startswith(("remote.", "follower.fetch.last.tiered"))}
"""Keys that only a broker with a store reads."""


@pytest.mark.parametrize(
    "name", sorted(set(BROKER_SUPPORTED) - OF_NODE_CONFIG - OF_WHOLE_NODES - OF_SECURITY - OF_TIERING)
)
def test_each_config_key_affects_a_component(name: str) -> None:
    assert list(settings({**GIVEN, name: another_value(name)})) != list(settings(GIVEN))


def _quorum() -> Quorum:
    return Quorum((1,), 1)


def another_value(name: str) -> str:
    if name in TEXTS:
        return TEXTS[name]
    key = BROKER[name]
    default = key.default_value()
    if isinstance(default, bool):
        return str(not default).lower()
    if isinstance(default, float):
        return "0.25"
    number = 7 if default is None else default
    assert isinstance(number, int), name
    return str(number // 2 if number > 4 else number + 5)


def settings(properties: Mapping[str, str]) -> Iterator[Any]:
    """Return the settings of all components."""
    values = BrokerValues(properties)
    yield broker_settings(values)
    yield quota_windows(values)
    yield quota_windows(values, "controller.")
    yield groups_config(values)
    yield transactions_config(values)
    yield share_coordinator_config(values)
    yield shares_config(values)
    yield quorum_config(values, is_alone=True)
    yield quorum_config(values, is_alone=False)
    yield replication_config(values)
    yield upkeep_schedule(values)
    yield metadata_log_config(values)
    yield snapshot_schedule(values, 0)
    yield snapshot_retention(values)
    yield LogConfig.of(topic_defaults(values))
    yield controller_config(values, cluster_id="c", rules=RULES, quorum=_quorum)


def test_single_node_defaults_use_only_supported_settings() -> None:
    assert set(single_node_properties("data", Ports(9092, 9093))) <= set(BROKER_SUPPORTED)
