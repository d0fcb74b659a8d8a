"""The two topic settings that affect leader elections."""

from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.metadata.configs import ALL_BROKERS, Overrides
from ottla.server.core.metadata.topics import Topic

MIN_INSYNC_REPLICAS = "min.insync.replicas"
UNCLEAN_LEADER_ELECTION_ENABLE = "unclean.leader.election.enable"


def broker_overrides(context: ControllerContext) -> Overrides:
    """Return the dynamic overrides for this node."""
    return context.image.configs.get(ConfigResource(ConfigResourceType.BROKER, str(context.config.node_id)))


def cluster_overrides(context: ControllerContext) -> Overrides:
    """Return the cluster-wide dynamic broker settings."""
    return context.image.configs.get(ALL_BROKERS)


def unclean_election_enabled(context: ControllerContext, topic: str) -> bool:
    """Return whether the topic allows unclean leader election, which may lose committed records."""
    static = str(context.config.unclean_leader_election_enable)
    return _effective_value(context, topic, UNCLEAN_LEADER_ELECTION_ENABLE, static).lower() == "true"


def effective_min_isr(context: ControllerContext, topic: Topic) -> int:
    """Return the topic's `min.insync.replicas`, capped at its replication factor."""
    configured = int(
        _effective_value(context, topic.name, MIN_INSYNC_REPLICAS, str(context.config.min_insync_replicas))
    )
    return min(configured, len(topic.partitions[0].replicas))


def _effective_value(context: ControllerContext, topic: str, name: str, static: str) -> str:
    for resource in (
        ConfigResource(ConfigResourceType.TOPIC, topic),
        ConfigResource(ConfigResourceType.BROKER, str(context.config.node_id)),
        ALL_BROKERS,
    ):
        value = context.image.configs.value(resource, name)
        if value is not None:
            return value
    return static
