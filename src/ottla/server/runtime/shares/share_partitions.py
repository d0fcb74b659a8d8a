"""Manages the partitions that this broker delivers to share groups (`SharePartitionManager`)."""

from collections.abc import Callable
from functools import partial
from typing import Final

from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ErrorCode
from ottla.server.core.metadata.features import SHARE_VERSION
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.shares.config import ShareGroupSettings, SharesConfig
from ottla.server.core.shares.partition_key import SharePartitionKey
from ottla.server.core.shares.sessions import ShareSession, ShareSessions
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds, settled_deferred
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.loop.workers import Workers
from ottla.server.runtime.partitions.partitions import Partitions
from ottla.server.runtime.peers.dead_letter_queues import DeadLetterQueues
from ottla.server.runtime.peers.share_states import ShareStates
from ottla.server.runtime.shares.share_partition_leader import PartitionFailure, SharePartitionLeader

_WITH_DEAD_LETTERS: Final = 2
"""The `share.version` level that enables dead-letter queues."""


class SharePartitions:
    """Loads a share group's state on the first read, and drops the state when the last member leaves."""

    def __init__(
        self,
        config: SharesConfig,
        partitions: Partitions,
        states: ShareStates,
        queues: DeadLetterQueues,
        image: Callable[[], MetadataImage],
        clock: Clock,
        deadlines: Deadlines,
        workers: Workers,
    ) -> None:
        self.sessions = ShareSessions(config.max_share_sessions)
        self._config = config
        self._partitions = partitions
        self._states = states
        self._queues = queues
        self._image = image
        self._clock = clock
        self._deadlines = deadlines
        self._workers = workers
        self._leaders: dict[SharePartitionKey, SharePartitionLeader] = {}

    def settings(self, group_id: str) -> ShareGroupSettings:
        """Return a group's current settings."""
        image = self._image()
        return ShareGroupSettings.of(
            self._config,
            image.configs.in_effect(ConfigResource(ConfigResourceType.GROUP, group_id)),
            supports_dead_letters=(image.features.get(SHARE_VERSION) or 0) >= _WITH_DEAD_LETTERS,
        )

    def open(self, key: SharePartitionKey) -> SharePartitionLeader | ErrorCode:
        """Find or create the `SharePartitionLeader` for `key`.

        Returns an error code if this broker doesn't lead the partition.
        """
        leader = self._leaders.get(key)
        if leader is None:
            partition, error = self._partitions.find_leader("", key.topic_id, key.partition)
            if partition is None:
                return error
            leader = self._leaders[key] = SharePartitionLeader(
                key,
                partition,
                partial(self.settings, key.group_id),
                self._states,
                self._queues,
                self._clock,
                self._deadlines,
                self._workers,
                self._remove,
            )
        return leader

    def find(self, key: SharePartitionKey) -> SharePartitionLeader | None:
        """Return the `SharePartitionLeader` for `key`, or None if it is not open."""
        return self._leaders.get(key)

    def leave(self, session: ShareSession) -> Deferred[None]:
        """Close a member's session and release the member's records, unless the session is already closed."""
        if not self.sessions.close(session):
            return settled_deferred(None)
        leaders = [self._leaders[key] for key in session.partitions if key in self._leaders]
        released = gather_deferreds([leader.release(session.member_id) for leader in leaders])
        return released.then(partial(self._drop_unused, session.group_id))

    def disconnect(self, connection: object) -> None:
        """Close the sessions that belong to a closed connection."""
        for session in self.sessions.of_connection(connection):
            self.leave(session)

    def _drop_unused(self, group_id: str, failures: list[PartitionFailure | None]) -> None:
        """Drop a group's in-memory state if it has no members left on this broker.

        The state itself remains stored by the share coordinator.
        """
        del failures
        if not self.sessions.has_members(group_id):
            for key, leader in list(self._leaders.items()):
                if key.group_id == group_id and leader.is_idle:
                    leader.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)

    def _remove(self, leader: SharePartitionLeader) -> None:
        self._leaders.pop(leader.key, None)
