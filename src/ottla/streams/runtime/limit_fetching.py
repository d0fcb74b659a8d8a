"""Fetches the limits of topics, so that tasks can skip a record whose result a broker has refused."""

import asyncio
from collections.abc import Iterable

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import describe_configs
from ottla.client.core.cluster_view import ClusterView
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError
from ottla.streams.runtime.skipping import Skipper
from ottla.streams.runtime.topic_limits import Limits, configured_limits
from ottla.streams.topology.graph import ChoosingSink, Sink, Topology


async def fetch_limits(cluster: Cluster, skipper: Skipper, topics: Iterable[str]) -> bool:
    """Fetch the limits of `topics` into `skipper`. Returns whether any limit is new or has changed.

    Raises ApiError and CallTimedOut.
    """
    configs = await cluster.call(
        describe_configs([ConfigResource(ConfigResourceType.TOPIC, topic) for topic in topics])
    )
    fetched = {
        resource.name: configured_limits(entries, skipper.max_request_size)
        for resource, entries in configs.items()
    }
    has_changed = any(skipper.limits.get(topic) != limits for topic, limits in fetched.items())
    skipper.limits.update(fetched)
    return has_changed


def note_missing_topics(view: ClusterView, topology: Topology, skipper: Skipper) -> bool:
    """Let tasks skip the records that choose a topic which the producer's `view` lacks.

    Returns whether there is such a topic. A missing topic that the application names is no record's fault.
    """
    if not any(isinstance(node, ChoosingSink) for node in topology.nodes.values()):
        return False
    named: set[str | None] = {
        topology.topic(node.topic) for node in topology.nodes.values() if isinstance(node, Sink)
    }
    named |= {*topology.internal_topics(), skipper.topic}
    missing = [topic for topic in view.topics if topic not in named and not view.partitions_of(topic)]
    skipper.limits |= dict.fromkeys(missing, Limits(skipper.max_request_size, is_missing=True))
    return bool(missing)


async def refresh_limits(cluster: Cluster, skipper: Skipper, interval_ms: int) -> None:
    """Fetch the known limits regularly, so that no records are skipped after a limit was raised."""
    while True:
        await asyncio.sleep(interval_ms / 1000)
        try:
            if skipper.limits:
                await fetch_limits(cluster, skipper, skipper.limits)
        except (ApiError, CallTimedOut):
            skipper.limits.clear()  # they are fetched again when a broker refuses a result
