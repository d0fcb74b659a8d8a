"""Measures every broker's free disk space, for use by `core/replication/disk_space.py`."""

import asyncio
import logging
from collections.abc import Callable, Sequence

from ottla.protocol.disk_reserve import RESERVE_BYTES_MAX, writable_bytes
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.describe_log_dirs_request import DescribeLogDirsRequest
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.replication.disk_space import (
    CHECK_INTERVAL_S_MIN,
    DirectorySpace,
    DiskSpace,
    check_interval_s,
)
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.partitions.log_directories import LogDirectories
from ottla.server.runtime.peers.broker_channels import BrokerChannels

_log = logging.getLogger("kafka.server.ReplicaManager")
_TIMEOUT_S = 5.0
_DENIED_PAUSE_S = 600.0


class DiskSpaceWatch:
    """Polls each broker's free space in a separate task, so a silent broker can't delay the others.

    While a broker isn't responding, its last response remains in effect.
    """

    def __init__(
        self,
        broker: int,
        space: DiskSpace,
        directories: LogDirectories,
        image: Callable[[], MetadataImage],
        channels: BrokerChannels,
        tasks: Tasks,
    ) -> None:
        self._broker = broker
        self._space = space
        self._directories = directories
        self._image = image
        self._channels = channels
        self._tasks = tasks
        self._watching: dict[int, asyncio.Task[None]] = {}

    async def run(self) -> None:
        """Watch every registered broker once this broker has any logs. Runs until cancelled."""
        try:
            while True:
                for broker in self._image().brokers.sorted():
                    if broker.id not in self._watching and any(map(len, self._directories.all())):
                        self._watching[broker.id] = self._tasks.start(self._watch(broker.id))
                await asyncio.sleep(CHECK_INTERVAL_S_MIN)
        finally:
            for task in self._watching.values():
                task.cancel()

    async def _watch(self, broker: int) -> None:
        while self._image().brokers.get(broker) is not None:
            directories = await (self._measure() if broker == self._broker else self._ask(broker))
            if directories is not None:
                self._update(broker, directories)
            await asyncio.sleep(check_interval_s(directories or []))

        self._space.update(broker, [])
        del self._watching[broker]

    async def _measure(self) -> list[DirectorySpace]:
        measured = []
        for directory in self._directories.all():
            if (usage := await directory.measure()) is not None:
                free_bytes = writable_bytes(*usage)
                sizes = directory.sizes() if free_bytes < RESERVE_BYTES_MAX else {}
                measured.append(DirectorySpace(directory.path, free_bytes, sizes))
        return measured

    async def _ask(self, broker: int) -> list[DirectorySpace] | None:
        """Return the space in another broker's directories, or None if that broker doesn't respond."""
        if not self._image().brokers.is_active(broker):
            return None

        directories = await self._describe(broker, DescribeLogDirsRequest(topics=[]))
        if any(space.free_bytes < RESERVE_BYTES_MAX for space in directories or ()):
            return await self._describe(broker, DescribeLogDirsRequest(topics=None))
        return directories

    async def _describe(self, broker: int, request: DescribeLogDirsRequest) -> list[DirectorySpace] | None:
        response = await self._channels.probe(broker, request, _TIMEOUT_S)
        if response is not None and response.error_code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            _log.warning(
                "Broker %d is not reporting its free space, so producers can fill its disk. Grant the "
                "brokers the Describe operation on the cluster, or add them to super.users.",
                broker,
            )
            self._space.update(broker, [])
            await asyncio.sleep(_DENIED_PAUSE_S)
        if response is None or response.error_code:
            return None

        return [
            DirectorySpace(
                result.log_dir,
                writable_bytes(result.total_bytes, result.usable_bytes),
                {
                    TopicPartition(topic.name, partition.partition_index): partition.partition_size
                    for topic in result.topics
                    for partition in topic.partitions
                    if not partition.is_future_key
                },
            )
            for result in response.results
            if not result.error_code
        ]

    def _update(self, broker: int, directories: Sequence[DirectorySpace]) -> None:
        before = self._space.low_space.get(broker, {})
        self._space.update(broker, directories)
        after = self._space.low_space.get(broker, {})

        for path, free_bytes, _ in directories:
            if path in after and path not in before:
                _log.error(
                    "Log directory %s on broker %d is low on space: %d bytes are free, and its reserve is "
                    "%d. Writes to its partitions will be rejected, unless the cluster can do without that "
                    "broker. Lower the retention of large topics, or enlarge the volume.",
                    path,
                    broker,
                    free_bytes,
                    after[path].reserve_bytes,
                )
            elif path in before and path not in after:
                _log.warning(
                    "Log directory %s on broker %d has enough free space again: %d bytes.",
                    path,
                    broker,
                    free_bytes,
                )
