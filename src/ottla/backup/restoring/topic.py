"""Restores one topic into a running cluster, by producing its committed records again."""

from collections import defaultdict
from dataclasses import dataclass, field
from typing import Final

from ottla.backup.errors import BackupError
from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.committed import CommittedRecords
from ottla.backup.restoring.new_cluster import stored_image, topic_configs
from ottla.backup.restoring.positions import Reader, find_positions
from ottla.client import Admin, Producer
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import is_internal
from ottla.server.core.log.config import FOREVER

RECORD_BYTES_MAX: Final = 64 * 1024 * 1024
_WHILE_LOADING: Final = {
    "cleanup.policy": "delete",
    "retention.ms": "-1",
    "max.message.bytes": str(RECORD_BYTES_MAX),
    "message.timestamp.type": "CreateTime",
    "message.timestamp.before.max.ms": str(FOREVER),
    "message.timestamp.after.max.ms": str(FOREVER),
}
"""With this configuration, a topic accepts and keeps every record with its old timestamp."""


@dataclass(slots=True)
class RestoredTopic:
    """The result of a restore."""

    name: str
    records: int = 0
    positions: dict[str, dict[int, int]] = field(default_factory=dict)
    """The translated offsets, by group and partition."""
    refusals: dict[str, str] = field(default_factory=dict)
    """For each group whose offsets could not be set, the reason."""


class TopicRestore:
    """Restores `topic` of a restore point as the new topic `name`."""

    def __init__(self, repository: Repository, manifest: Manifest, topic: str, name: str) -> None:
        if is_internal(name):
            raise BackupError(f"{name} belongs to the brokers. It is restored only with a whole cluster.")
        self._repository = repository
        self._manifest = manifest
        self._topic = topic
        self._records = CommittedRecords(repository, manifest, {topic})
        self._result = RestoredTopic(name)
        self.is_incomplete = False
        """Whether the new topic exists, but lacks records or its configuration."""

    async def run(
        self,
        admin: Admin,
        producer: Producer,
        progress: ProgressCallback = no_progress,
        *,
        keeps_expired: bool = False,
    ) -> RestoredTopic:
        """Read the backup twice. A damaged object is found before the cluster changes. Raises KafkaError."""
        name = self._result.name
        if any(topic.name == name for topic in await admin.list_topics()):
            raise BackupError(
                f"The topic {name} exists, and a restore overwrites nothing. Delete it, or add --as NAME."
            )
        positions = await find_positions(self._repository, self._manifest, self._topic)
        await self._records.find_aborted(lambda completed, total: progress(completed, 2 * total))
        copies = self._manifest.topics[self._topic].partitions
        replication_factor = min(len(copies[0].replicas), len((await admin.describe_cluster()).nodes))
        configs = topic_configs(stored_image(self._manifest, keeps_expired=keeps_expired), self._topic)
        await admin.create_topic(name, len(copies), replication_factor, configs=configs | _WHILE_LOADING)
        self.is_incomplete = True
        translated = await self._produce(
            producer, positions, lambda completed, total: progress(total + completed, 2 * total)
        )
        await admin.alter_configs(name, configs, deleted=sorted(_WHILE_LOADING.keys() - configs))
        await self._commit(admin, translated)
        self.is_incomplete = False
        return self._result

    async def _produce(
        self, producer: Producer, positions: dict[Reader, int], progress: ProgressCallback
    ) -> dict[Reader, int]:
        """Write the records, and return the new positions.

        A new position is the number of restored records before the old position. If other producers already
        write to the topic, a group therefore repeats some records, but skips none of the restored ones.
        """
        waiting = defaultdict[int, list[Reader]](list)
        for reader in sorted(positions, key=positions.__getitem__, reverse=True):
            waiting[reader.partition].append(reader)
        counts = defaultdict[int, int](int)
        translated = {}
        async for (_, index), record in self._records.read(progress):
            while waiting[index] and positions[waiting[index][-1]] <= record.offset:
                translated[waiting[index].pop()] = counts[index]
            counts[index] += 1
            await producer.enqueue(
                self._result.name,
                record.value,
                key=record.key,
                headers=record.headers,
                partition=index,
                timestamp_ms=record.timestamp if record.timestamp >= 0 else None,
            )
        await producer.flush()
        self._result.records = sum(counts.values())
        return {reader: translated.get(reader, counts[reader.partition]) for reader in positions}

    async def _commit(self, admin: Admin, positions: dict[Reader, int]) -> None:
        result = self._result
        for reader, offset in sorted(positions.items()):
            result.positions.setdefault(reader.group, {})[reader.partition] = offset
        share_groups = {reader.group for reader in positions if reader.is_share_group}
        for group, by_index in result.positions.items():
            offsets = {TopicPartition(result.name, index): offset for index, offset in by_index.items()}
            try:
                if group in share_groups:
                    await admin.alter_share_group_offsets(group, offsets)
                else:
                    await admin.alter_group_offsets(group, offsets)
            except ApiError as error:
                result.refusals[group] = str(error)
