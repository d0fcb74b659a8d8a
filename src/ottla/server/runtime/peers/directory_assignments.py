"""Reports the log directory of each replica to the controller (KIP-858).

This corresponds to Kafka's `AssignmentsManager`. A broker with several directories chooses one for each
replica. If a directory fails, the controller needs to know which partitions were in it, so that it can elect
new leaders for them.

A replica that has lost records may be reported in LOST_DIRECTORY instead
(`core/replication/election_guard.py`).
"""

import asyncio
import logging
from collections.abc import Callable, Mapping
from typing import Any

from ottla.host.ports import Entropy
from ottla.net.backoff import Backoff
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import BrokerId, TopicPartition
from ottla.protocol.uuid import LOST_DIRECTORY, Uuid
from ottla.protocol.wire.message import Message
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.delta import PartitionChange
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.local_changes import LocalChanges
from ottla.server.core.replication.election_guard import has_other_leader, must_withhold
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.partitions.log_directories import LogDirectories
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.peers.controller_channel import ControllerChannel, ControllerUnreachable

_log = logging.getLogger("org.apache.kafka.server.AssignmentsManager")
_MAX_PER_REQUEST = 250
"""The maximum assignments per request, so that the controller can handle it well within the quorum's
timeouts."""
_TIMEOUT_S = 30.0
_BACKOFF = Backoff(initial_ms=100, max_ms=10_000)
_WITHHOLDING = (
    "Withholding the replica of %s from elections, because it has lost records that other replicas may have. "
    "If the partition remains leaderless, `ottla status` explains how to elect a leader."
)
Replica = tuple[Uuid, int]
"""A partition's topic id and index."""


class DirectoryAssignments:
    """Sends directory assignments to the controller, one request at a time.

    This object receives each new metadata image after that image has been applied to the partitions.
    """

    def __init__(
        self,
        broker: BrokerId,
        broker_epoch: Callable[[], int],
        directories: LogDirectories,
        channel: ControllerChannel,
        tasks: Tasks,
        entropy: Entropy,
    ) -> None:
        self._broker = broker
        self._broker_epoch = broker_epoch
        self._directories = directories
        self._channel = channel
        self._tasks = tasks
        self._entropy = entropy
        self._due: dict[Replica, Uuid] = {}
        self._sending: asyncio.Task[None] | None = None
        self._withheld: set[Replica] = set()
        self._is_first_image = True
        self._is_supported = False
        """Whether the metadata.version supports log directories."""

    def moved(self, partition: Partition) -> None:
        """Report that a partition has moved to another directory."""
        directory = self._directories.directory_of(partition.topic_partition)
        replica = Uuid(partition.topic_id), partition.topic_partition.partition
        if self._is_supported and directory is not None and replica not in self._withheld:
            self._due[replica] = directory.directory_id
            self._start_sending()

    def publish(self, image: MetadataImage, changes: LocalChanges) -> None:
        self._is_supported = (image.features.metadata_version or 0) >= metadata_version.DIRECTORY_ASSIGNMENT
        if self._is_supported:
            for change in (*changes.removed, *changes.leading, *changes.following):
                self._update(image, change)
            self._start_sending()
        self._is_first_image = False

    async def wait_until_withheld(self) -> None:
        """Wait until the controller can no longer elect any withheld replica as leader.

        A withheld replica is one that this broker reports in LOST_DIRECTORY. Call this before unfencing.
        """
        if self._withheld and self._sending is not None:
            await asyncio.wait([self._sending])

    def _update(self, image: MetadataImage, change: PartitionChange) -> None:
        """Queue an assignment for a replica if the metadata lists a different directory for it."""
        replica = change.topic.id, change.partition_id
        partition = TopicPartition(change.topic.name, change.partition_id)
        state = change.after
        directory = self._directories.directory_of(partition)

        self._due.pop(replica, None)
        if state is None or directory is None or self._broker not in state.replicas:
            self._withheld.discard(replica)
            return

        if self._is_first_image and must_withhold(
            self._broker,
            state,
            image.brokers,
            is_shortened=partition in self._directories.incomplete,
            has_crashed=directory.previous_broker_epoch is None,
        ):
            self._withheld.add(replica)
            _log.error(_WITHHOLDING, partition)
        elif replica in self._withheld and has_other_leader(self._broker, state):
            self._withheld.remove(replica)
            _log.info("No longer withholding %s, because broker %d leads it.", partition, state.leader)
        elif self._is_first_image and state.directory(self._broker) == LOST_DIRECTORY:
            reason = (
                "another broker is the leader"
                if has_other_leader(self._broker, state)
                else "no other broker can lead"
            )
            _log.warning("No longer withholding the replica of %s, because %s.", partition, reason)

        directory_id = LOST_DIRECTORY if replica in self._withheld else directory.directory_id
        if directory_id != state.directory(self._broker):
            self._due[replica] = directory_id

    def _start_sending(self) -> None:
        if self._due and self._sending is None:
            self._sending = self._tasks.start(self._send())

    async def _send(self) -> None:
        """Send requests until the controller has accepted all assignments that still apply."""
        failures = 0
        while self._due:
            requested = dict(list(self._due.items())[:_MAX_PER_REQUEST])
            try:
                response = await self._channel.request(
                    _request(self._broker, self._broker_epoch(), requested), _TIMEOUT_S
                )
            except ControllerUnreachable:
                response = None

            for replica in _accepted_assignments(response):
                if self._due.get(replica) == requested.get(replica):
                    self._due.pop(replica, None)
            if self._due.keys() & requested.keys():
                _log.info(
                    "The controller did not accept the directories of all %d replicas. Retrying.",
                    len(requested),
                )
                failures += 1
                await asyncio.sleep(_BACKOFF.delay_s(failures, self._entropy))

        self._sending = None


def _request(broker: BrokerId, broker_epoch: int, assignments: Mapping[Replica, Uuid]) -> Message:
    # Imported lazily, because most brokers have a single directory and never send this request.
    from ottla.protocol.wire.messages import assign_replicas_to_dirs_request as parts

    topics: dict[tuple[Uuid, Uuid], parts.TopicData] = {}
    directories: dict[Uuid, parts.DirectoryData] = {}
    for (topic_id, index), directory_id in assignments.items():
        directory = directories.setdefault(directory_id, parts.DirectoryData(id=directory_id))
        topic = topics.get((directory_id, topic_id))
        if topic is None:
            topic = topics[directory_id, topic_id] = parts.TopicData(topic_id=topic_id)
            directory.topics.append(topic)
        topic.partitions.append(parts.PartitionData(partition_index=index))

    return parts.AssignReplicasToDirsRequest(
        broker_id=broker, broker_epoch=broker_epoch, directories=list(directories.values())
    )


def _accepted_assignments(response: Any) -> list[Replica]:
    """Return the assignments that the controller has accepted."""
    return [
        (Uuid(topic.topic_id), partition.partition_index)
        for directory in (response.directories if response is not None else ())
        for topic in directory.topics
        for partition in topic.partitions
        if partition.error_code == ErrorCode.NONE
    ]
