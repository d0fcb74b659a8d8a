"""Checks that an application's output topics exist, or that the brokers will create them."""

import asyncio
from contextlib import suppress
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import describe_configs
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ErrorCode, KafkaError
from ottla.streams.topology.graph import Sink, Topology

_RETRY_S: Final = 2
_REFUSED: Final = (ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.INVALID_TOPIC_EXCEPTION)
"""The errors that show that writing to a topic wouldn't create the topic."""


class OutputTopics:
    """Tracks which named output topics are missing. The coordinator checks input and internal topics."""

    def __init__(self, topology: Topology, dead_letter_topic: str | None) -> None:
        named = {topology.topic(node.topic) for node in topology.nodes.values() if isinstance(node, Sink)}
        if dead_letter_topic:
            named.add(dead_letter_topic)
        self._missing = sorted(named - topology.internal_topics())

    @property
    def obstacle(self) -> str:
        """A message listing the topics that haven't been found yet, or "" if there are none."""
        missing = ", ".join(self._missing)
        return missing and f"Output topics not found yet: [{missing}]. Check their names and ACLs."

    async def find(self, cluster: Cluster) -> None:
        """Poll for the topics until all of them are writable, without creating any."""
        while self._missing:
            with suppress(KafkaError):
                view = await cluster.refresh(self._missing)
                self._missing = [topic for topic in self._missing if not view.partitions_of(topic)]
                if self._missing and await _creates_topics(cluster):
                    self._missing = [topic for topic in self._missing if view.topics[topic].error in _REFUSED]
            await asyncio.sleep(_RETRY_S)


async def _creates_topics(cluster: Cluster) -> bool:
    broker = ConfigResource(ConfigResourceType.BROKER, str(min(cluster.view.nodes)))
    configs = await cluster.call(describe_configs([broker], names=["auto.create.topics.enable"]))
    return any(entry.value == "true" for entry in configs[broker])
