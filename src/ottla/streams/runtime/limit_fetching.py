"""Fetches topic limits, so that tasks can skip a record whose result a broker has rejected."""

import asyncio
from collections.abc import Iterable
from contextlib import suppress

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import describe_configs
from ottla.client.core.admin.permissions import permissions_by_topic
from ottla.client.core.cluster_view import ClusterView
from ottla.protocol.authorization import Operation
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.topics import is_internal
from ottla.streams.runtime.skipping import Skipper
from ottla.streams.runtime.topic_limits import Limits, configured_limits
from ottla.streams.topology.graph import ChoosingSink, Sink, Topology


async def fetch_limits(cluster: Cluster, skipper: Skipper, topics: Iterable[str]) -> bool:
    """Fetch the limits for `topics` into `skipper`, and return whether any is new or has changed.

    Raises ApiError or CallTimedOut if the request fails.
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


async def mark_unusable_topics(
    cluster: Cluster, view: ClusterView, topology: Topology, skipper: Skipper, code: ErrorCode
) -> bool:
    """Let tasks skip records that are routed to a topic that the producer can't write to.

    `view` is the producer's view of the cluster, and `code` is the error that it failed with. Returns whether
    any such topic was found. Topics that the application names explicitly are excluded, because a problem
    with them isn't the record's fault. Raises ApiError or CallTimedOut if a request fails.
    """
    if not any(isinstance(node, ChoosingSink) for node in topology.nodes.values()):
        return False

    named: set[str | None] = {
        topology.topic(node.topic) for node in topology.nodes.values() if isinstance(node, Sink)
    }
    named |= {*topology.internal_topics(), skipper.topic}

    chosen = [topic for topic in view.topics if topic not in named]
    unusable = [topic for topic in chosen if is_internal(topic) or not view.partitions_of(topic)]
    if code is ErrorCode.TOPIC_AUTHORIZATION_FAILED and chosen and not unusable:
        permissions = await cluster.call(permissions_by_topic(chosen))
        unusable = [topic for topic in chosen if Operation.WRITE not in permissions[topic]]

    skipper.limits |= dict.fromkeys(unusable, Limits(skipper.max_request_size, is_missing=True))
    return bool(unusable)


async def refresh_limits(cluster: Cluster, skipper: Skipper, interval_ms: int) -> None:
    """Refresh the known limits periodically, so that skipping stops once a limit is raised."""
    if skipper.topic is not None:
        # Fetch this topic's limits in advance. Without transactions, a rejection would cause other dead
        # letters to be written twice.
        with suppress(ApiError, CallTimedOut):
            await fetch_limits(cluster, skipper, [skipper.topic])

    while True:
        await asyncio.sleep(interval_ms / 1000)
        try:
            if skipper.limits:
                await fetch_limits(cluster, skipper, skipper.limits)
        except (ApiError, CallTimedOut):
            skipper.limits.clear()  # refetched when a broker rejects a result
