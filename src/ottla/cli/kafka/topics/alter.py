"""Implements `kafka-topics --alter`, which adds partitions to topics."""

from ottla.cli.java.joptsimple import Options
from ottla.cli.kafka.topics.matching import ensure_topic_exists, matching_topics
from ottla.cli.kafka.topics.topic_options import parse_topic_options
from ottla.client.administering.topic_descriptions import fetch_topic_descriptions
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import create_partitions


async def alter_topics(cluster: Cluster, options: Options) -> None:
    topic = parse_topic_options(options)
    names = await matching_topics(cluster, options)
    ensure_topic_exists(names, options)
    if not names:
        return

    described = {
        description.name: description for description in await fetch_topic_descriptions(cluster, names)
    }
    assert topic.partitions is not None, "checked before"
    replicas = {
        name: list(topic.assignment.values())[len(described[name].partitions) :]
        for name in names
        if topic.assignment
    }
    await cluster.call(create_partitions(dict.fromkeys(names, topic.partitions), replicas))
