"""Tests for the configs in DescribeConfigs responses."""

from ottla.server.config.broker_configs import BrokerConfigs
from ottla.server.config.describing import describe_broker, describe_topic

LISTED_BY_KAFKA = [
    "compression.type",
    "remote.log.delete.on.disable",
    "leader.replication.throttled.replicas",
    "remote.storage.enable",
    "min.insync.replicas",
    "segment.jitter.ms",
    "remote.log.copy.disable",
    "local.retention.ms",
    "cleanup.policy",
    "flush.ms",
    "follower.replication.throttled.replicas",
    "compression.lz4.level",
    "segment.bytes",
    "retention.ms",
    "compression.gzip.level",
    "flush.messages",
    "compression.zstd.level",
    "max.compaction.lag.ms",
    "file.delete.delay.ms",
    "max.message.bytes",
    "min.compaction.lag.ms",
    "message.timestamp.type",
    "local.retention.bytes",
    "preallocate",
    "index.interval.bytes",
    "min.cleanable.dirty.ratio",
    "unclean.leader.election.enable",
    "retention.bytes",
    "delete.retention.ms",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "segment.ms",
    "segment.index.bytes",
]
"""What DescribeConfigs of a topic returned from Apache Kafka 4.3.1, in this order."""


def test_topic_configs_are_listed_in_the_same_order_as_in_kafka() -> None:
    listed = [config.name for config in describe_topic(BrokerConfigs({}), {})]
    assert [name for name in listed if name in LISTED_BY_KAFKA] == LISTED_BY_KAFKA


def test_the_authorizer_settings_are_shown_although_kafka_hides_them() -> None:
    shown = {"super.users": "User:admin;User:backup", "allow.everyone.if.no.acl.found": "true"}
    described = {
        config.name: (config.value, config.is_sensitive, config.is_read_only)
        for config in describe_broker(BrokerConfigs({**shown, "plugin.token": "secret"}), broker_count=1)
    }
    for name, value in shown.items():
        assert described[name] == (value, False, True)
    assert described["plugin.token"] == (None, True, True)
