"""Implements `kafka-topics --delete`."""

from ottla.cli.java.joptsimple import Options
from ottla.cli.kafka.topics.matching import ensure_topic_exists, matching_topics
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin import topics


async def delete_topics(cluster: Cluster, options: Options) -> None:
    names = await matching_topics(cluster, options)
    ensure_topic_exists(names, options)
    if names:
        await cluster.call(topics.delete_topics(names))
