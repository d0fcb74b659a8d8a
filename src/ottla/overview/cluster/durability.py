"""Checks whether acknowledged records could be lost if every node lost power."""

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import ConfigSource, describe_configs
from ottla.overview.cluster.state import ClusterState, Durability
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError

BROKER_SETTING = "log.flush.interval.messages"
TOPIC_SETTING = "flush.messages"
_TIMEOUT_MS = 3_000


async def fetch_durability(cluster: Cluster, state: ClusterState) -> Durability | None:
    """Read the topic and broker flush settings, returning None if they are inconclusive.

    A single broker that doesn't fsync proves that records can be lost, but proving the opposite requires the
    settings of every broker and topic.
    """
    brokers = [ConfigResource(ConfigResourceType.BROKER, str(broker)) for broker in state.responding]
    topics = sorted(
        {ConfigResource(ConfigResourceType.TOPIC, partition.topic) for partition in state.partitions}
    )
    calls = [describe_configs([broker], names=[BROKER_SETTING]) for broker in brokers]
    if topics:
        calls.append(describe_configs(topics, names=[TOPIC_SETTING]))

    try:
        responses = [await cluster.call(call, _TIMEOUT_MS) for call in calls]
    except (ApiError, CallTimedOut):
        return None

    unsynced = {
        resource: entry.source
        for response in responses
        for resource, entries in response.items()
        for entry in entries
        if entry.value != "1"
    }
    durability = Durability(
        [int(broker.name) for broker in brokers if broker in unsynced],
        [topic.name for topic in topics if unsynced.get(topic) is ConfigSource.DYNAMIC_TOPIC_CONFIG],
    )
    is_complete = len(brokers) == len(state.brokers) and not state.setup.has_hidden_topics
    return durability if is_complete or not durability.survives_power_cut else None
