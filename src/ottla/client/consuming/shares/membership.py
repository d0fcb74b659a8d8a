"""Maintains a consumer's share group membership, and tracks the leaders of its partitions."""

import asyncio
import logging
from collections.abc import Sequence
from contextlib import suppress

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.connecting.notices import ExtraWarning
from ottla.client.consuming.subscription import check_topics
from ottla.client.core.call import Coordinator, RetriableError
from ottla.client.core.cluster_view import NO_LEADER
from ottla.client.core.consumer.share_member import ShareMember
from ottla.client.core.consumer.share_settings import ShareConsumerSettings
from ottla.client.runtime.background import Background
from ottla.client.runtime.ports import current_ports
from ottla.net.channel import Disconnected
from ottla.ottla_command import tool_command
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicIdPartition, TopicPartition
from ottla.protocol.uuid import format_uuid
from ottla.protocol.wire.primitives import UnsupportedVersion

_log = logging.getLogger("ottla.client")
_UNSUPPORTED = (
    "The cluster does not support share groups. They require Ottla or Apache Kafka 4.2 or newer, and this "
    "feature: {} upgrade --feature share.version=1"
)


class ShareMembership:
    """Runs two background tasks: one sends heartbeats, and the other refreshes the metadata."""

    def __init__(self, cluster: Cluster, settings: ShareConsumerSettings, names: Sequence[str]) -> None:
        self._cluster = cluster
        self._settings = settings
        self._names = names
        self.member_id = format_uuid(current_ports().entropy.uuid())
        self._member = ShareMember(settings.group_id, self.member_id, settings.client_rack)
        self._coordinator = Coordinator(settings.group_id)
        self._lacks_leaders = asyncio.Event()
        """Set while a partition has no known leader."""
        self._missing = ""
        """A message naming the topics that the last refresh didn't find."""
        self._has_coordinator = True
        self.changed = asyncio.Event()
        """Set when the assignment or a leader may have changed."""

    def start(self, background: Background) -> None:
        _log.info("Joining the share group %s.", self._settings.group_id)
        self._member.subscribe(self._names)
        background.start(self._send_heartbeats())
        background.start(self._watch_topics())

    async def leave(self) -> None:
        """Leave the group. Raises Disconnected, RetriableError."""
        await self._cluster.request(self._coordinator, self._member.leave())

    @property
    def assignment(self) -> list[TopicPartition]:
        """The partitions that this consumer reads. Other members of the group may read them too."""
        named = [
            (self._cluster.view.name_of(assigned.topic_id), assigned.partition)
            for assigned in self._member.assigned
        ]
        return [TopicPartition(name, partition) for name, partition in named if name is not None]

    @property
    def obstacle(self) -> str:
        """The reason that the member can't fetch, or "" if it can.

        An empty assignment counts as an obstacle, because every member should be assigned a partition.
        """
        if self._missing:
            return self._missing
        if not self._has_coordinator:
            return "The group coordinator is unavailable."
        if not (partitions := self.assignment):
            return f"The share group {self._settings.group_id} has not assigned any partitions yet."
        leaderless = [
            partition for partition in partitions if self._cluster.view.leader(partition) == NO_LEADER
        ]
        return f"{leaderless[0]} has no leader." if leaderless else ""

    def by_leader(self) -> dict[int, set[TopicIdPartition]]:
        """Return the assigned partitions, grouped by their leader's node id."""
        view = self._cluster.view
        partitions = dict[int, set[TopicIdPartition]]()
        for assigned in sorted(self._member.assigned):  # a simulation must not depend on hash order
            name = view.name_of(assigned.topic_id)
            leader = NO_LEADER if name is None else view.leader(TopicPartition(name, assigned.partition))
            if leader != NO_LEADER:
                partitions.setdefault(leader, set()).add(assigned)
        return partitions

    async def refresh(self) -> None:
        with suppress(CallTimedOut):
            await self._cluster.refresh(self._names, create=True)

        missing = check_topics(self._cluster.view, self._names)
        if missing and missing != self._missing:
            self._cluster.notify(ExtraWarning(missing))
        self._missing = missing

        if self._all_have_leaders():
            self._lacks_leaders.clear()
        else:
            self._lacks_leaders.set()
        self.changed.set()

    def _all_have_leaders(self) -> bool:
        view = self._cluster.view
        knows_assigned = sum(map(len, self.by_leader().values())) == len(self._member.assigned)
        return knows_assigned and all(
            (numbers := view.partitions_of(name))
            and all(view.leader(TopicPartition(name, number)) != NO_LEADER for number in numbers)
            for name in self._names
        )

    async def _watch_topics(self) -> None:
        """Refresh the metadata periodically, and more often while any partition has no leader."""
        settings = self._settings
        while True:
            await self.refresh()
            if self._lacks_leaders.is_set():
                await asyncio.sleep(settings.retry_backoff_ms / 1000)
                continue
            with suppress(TimeoutError):
                async with asyncio.timeout(settings.metadata_max_age_ms / 1000):
                    await self._lacks_leaders.wait()

    async def _send_heartbeats(self) -> None:
        while True:
            pause_ms = self._settings.retry_backoff_ms
            before = self._member.assigned
            try:
                response = await self._cluster.request(self._coordinator, self._member.heartbeat())
                self._has_coordinator = self._member.handle_response(response)
            except (Disconnected, RetriableError):
                self._has_coordinator = False
            except UnsupportedVersion:
                raise self._unsupported() from None
            except ApiError as error:
                raise self._unsupported() if error.code is ErrorCode.UNSUPPORTED_VERSION else error from None

            if self._member.assigned != before:
                _log.info(
                    "Share group %s: assigned [%s]",
                    self._settings.group_id,
                    ", ".join(map(str, self.assignment)),
                )
                if not self._all_have_leaders():  # for example, a partition was just added
                    self._lacks_leaders.set()

            if self._has_coordinator:
                pause_ms = self._member.heartbeat_interval_ms
            else:
                self._cluster.forget_coordinator(self._coordinator)
            self.changed.set()
            await asyncio.sleep(pause_ms / 1000)

    def _unsupported(self) -> ApiError:
        command = tool_command("features", "--bootstrap-server", self._cluster.address)
        return ApiError(ErrorCode.UNSUPPORTED_VERSION, _UNSUPPORTED.format(command))
