"""Sets and removes the replication throttle (KIP-73).

Each topic lists its own throttled replicas. The rate is set as a cluster-wide default, because a per-broker
setting can't be removed while that broker is down.

An operator's permanent throttle is left alone. That covers per-broker rates, topics that list `*`, and any
default rate that this module didn't set. Our follower rate is always one byte higher than our leader rate,
which is how we recognize a rate that a killed command left behind.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import alter_configs, describe_configs
from ottla.client.core.admin.reassignments import list_reassignments
from ottla.client.core.admin.topics import list_topics
from ottla.operations.planner.layout import Move
from ottla.overview.cluster.fetching import fetch_topic_configs
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import UnknownTopicOrPartition

_ALL_BROKERS: Final = ConfigResource(ConfigResourceType.BROKER, "")
_LEADER_RATE: Final = "leader.replication.throttled.rate"
_FOLLOWER_RATE: Final = "follower.replication.throttled.rate"
_LEADERS: Final = "leader.replication.throttled.replicas"
_FOLLOWERS: Final = "follower.replication.throttled.replicas"


class Throttle:
    """Manages the replication throttle for one command."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        # Remember our own changes, since a broker may not report a recent change yet.
        self._has_set_rate = False
        self._listed: dict[str, list[str]] = {}
        """The names of the settings to remove later, keyed by topic."""

    async def apply(self, moves: Sequence[Move], bytes_per_s: int) -> bool:
        """Throttle these moves. Return False if the operator's own default rate applies instead."""
        entries = defaultdict[str, dict[str, list[str]]](lambda: {_LEADERS: [], _FOLLOWERS: []})
        for move in moves:
            topic, index = move.name
            if move.added:
                entries[topic][_LEADERS] += [f"{index}:{broker}" for broker in move.before]
                entries[topic][_FOLLOWERS] += [f"{index}:{broker}" for broker in move.added]

        # Unthrottle replicas that have finished moving, or their normal traffic would use up the rate.
        await self._unlist(self._listed.keys() - entries.keys())
        if not entries:
            return True

        current = await fetch_topic_configs(self._cluster, list(entries), [_LEADERS, _FOLLOWERS])
        for topic, lists in entries.items():
            added = {name: ",".join(lists[name]) for name in lists if current.get(topic, {}).get(name) != "*"}
            await self._alter_topic(topic, added, [])
            self._listed[topic] = list(added)

        if _is_permanent(await self._rates()):
            return False
        rates = {_LEADER_RATE: str(bytes_per_s), _FOLLOWER_RATE: str(bytes_per_s + 1)}
        await self._cluster.call(alter_configs(_ALL_BROKERS, rates, []))
        self._has_set_rate = True
        return True

    async def remove(self) -> None:
        """Remove our throttle, and any throttle that a killed command left behind.

        The throttle stays in place for topics whose partitions are still moving.
        """
        moving = {name.topic for name in await self._cluster.call(list_reassignments())}
        topics = [topic.name for topic in await self._cluster.call(list_topics())]
        for topic, lists in (
            await fetch_topic_configs(self._cluster, topics, [_LEADERS, _FOLLOWERS])
        ).items():
            if names := [name for name, value in lists.items() if value not in ("", "*")]:
                self._listed[topic] = names
        await self._unlist(self._listed.keys() - moving)

        rates = await self._rates()
        if (rates or self._has_set_rate) and not self._listed and not _is_permanent(rates):
            await self._cluster.call(alter_configs(_ALL_BROKERS, {}, [_LEADER_RATE, _FOLLOWER_RATE]))

    async def _rates(self) -> dict[str, str | None]:
        described = await self._cluster.call(
            describe_configs([_ALL_BROKERS], names=[_LEADER_RATE, _FOLLOWER_RATE])
        )
        return {entry.name: entry.value for entry in described[_ALL_BROKERS]}

    async def _unlist(self, topics: Iterable[str]) -> None:
        for topic in sorted(topics):
            await self._alter_topic(topic, {}, self._listed[topic])
            del self._listed[topic]

    async def _alter_topic(self, topic: str, added: Mapping[str, str], deleted: Sequence[str]) -> None:
        with suppress(UnknownTopicOrPartition):  # a deleted topic has no throttle
            await self._cluster.call(
                alter_configs(ConfigResource(ConfigResourceType.TOPIC, topic), added, deleted)
            )


def _is_permanent(rates: Mapping[str, str | None]) -> bool:
    return (
        any(rates.values()) and int(rates.get(_FOLLOWER_RATE) or 0) != int(rates.get(_LEADER_RATE) or 0) + 1
    )
