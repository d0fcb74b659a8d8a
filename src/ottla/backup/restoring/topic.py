"""Restores one topic into a running cluster by producing its committed records again."""

from collections import defaultdict
from dataclasses import dataclass, field
from typing import Final

from ottla.backup.errors import BackupError
from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.repository.manifest import TIERED, Manifest
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.committed import CommittedRecords
from ottla.backup.restoring.new_cluster import stored_image, topic_configs
from ottla.backup.restoring.positions import Reader, find_positions
from ottla.client import Admin, Producer
from ottla.client.administering.topics import capped_replication_factor
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.groups import GroupState
from ottla.client.core.admin.permissions import check_group_permission, permissions_by_topic
from ottla.client.core.admin.topics import create_topic
from ottla.client.runtime.ports import wall_ms
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError, AuthorizationFailed, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import is_internal
from ottla.server.core.log.config import FOREVER
from ottla.server.runtime.tiering.objects import Objects

RECORD_BYTES_MAX: Final = 64 * 1024 * 1024
_WHILE_LOADING: Final = {
    "cleanup.policy": "delete",
    "retention.ms": "-1",
    "max.message.bytes": str(RECORD_BYTES_MAX),
    "message.timestamp.type": "CreateTime",
    "message.timestamp.before.max.ms": str(FOREVER),
    "message.timestamp.after.max.ms": str(FOREVER),
}
"""The settings that make a topic accept and retain every record with its original timestamp."""


@dataclass(slots=True)
class RestoredTopic:
    """The result of a restore."""

    name: str
    records: int = 0
    positions: dict[str, dict[int, int]] = field(default_factory=dict)
    """The translated offsets, keyed by group and partition."""
    refusals: dict[str, str] = field(default_factory=dict)
    """The error message for each group whose offsets couldn't be set."""
    has_expired_records: bool = False
    """Whether any records are older than `retention.ms`, in which case the brokers may delete them
    within a week."""


class TopicRestore:
    """Restores `topic` from a restore point as a new topic, `name`. Call `prepare`, and then `run`."""

    def __init__(
        self,
        repository: Repository,
        manifest: Manifest,
        topic: str,
        name: str,
        *,
        keeps_expired: bool = False,
        mirror: Objects | None = None,
    ) -> None:
        if is_internal(name):
            raise BackupError(f"{name} is an internal topic. It can only be restored with a whole cluster.")

        self._repository = repository
        self._manifest = manifest
        self._topic = topic
        self._configs = topic_configs(stored_image(manifest, keeps_expired=keeps_expired), topic)
        self._records = CommittedRecords(repository, manifest, {topic}, mirror=mirror)
        self._positions: dict[Reader, int] = {}
        self._tombstones: dict[tuple[int, bytes | None], int] = {}
        """The offset of the last tombstone for each partition and key, if the topic is compacted."""
        self._oldest_ms = FOREVER
        self._result = RestoredTopic(name)
        self.name = name
        self.is_incomplete = False
        """Whether the new topic has been created, but is still missing records or its final configuration."""

    async def prepare(self, admin: Admin, progress: ProgressCallback = no_progress) -> None:
        """Read the topic's objects and check that the restore can succeed, without changing anything.

        Raises:
            KafkaError: If an object is corrupt, or the cluster would reject the restore.
        """
        if any(topic.name == self.name for topic in await admin.list_topics()):
            raise BackupError(
                f"The topic {self.name} already exists, and a restore never overwrites data. Delete it, or "
                "add --as NAME."
            )

        try:
            await self._create(admin, validate_only=True)
        except ApiError as error:
            if error.code is not ErrorCode.INVALID_CONFIG or self._configs.pop(TIERED, None) is None:
                raise
            await self._create(admin, validate_only=True)  # the cluster may have no tiered storage

        self._positions = await find_positions(self._repository, self._manifest, self._topic)
        await self._check_permissions(admin)
        if self.name == self._topic:  # when restoring a copy, groups may keep reading the original
            await self._check_groups_stopped(admin)

        await self._records.find_aborted(progress)
        if "compact" in self._configs.get("cleanup.policy", ""):
            async for (_, index), record in self._records.read(progress):
                if record.value is None:
                    self._tombstones[index, record.key] = record.offset

    async def run(
        self, admin: Admin, producer: Producer, progress: ProgressCallback = no_progress
    ) -> RestoredTopic:
        """Create and fill the topic, and set its groups' offsets. Raises KafkaError."""
        await self._create(admin, validate_only=False)
        self.is_incomplete = True

        translated = await self._produce(producer, self._positions, progress)
        deleted = sorted(_WHILE_LOADING.keys() - self._configs)
        await admin.alter_configs(self.name, self._configs, deleted=deleted)
        await self._commit(admin, translated)
        self.is_incomplete = False

        self._result.has_expired_records = await self._has_expired_records(admin)
        return self._result

    async def _create(self, admin: Admin, *, validate_only: bool) -> None:
        copies = self._manifest.topics[self._topic].partitions
        factor = await capped_replication_factor(cluster_of(admin), self.name, len(copies[0].replicas))
        configs = self._configs | _WHILE_LOADING
        if validate_only:
            call = create_topic(self.name, len(copies), factor, configs=configs, validate_only=True)
            await cluster_of(admin).call(call)
        else:
            await admin.create_topic(self.name, len(copies), factor, configs=configs)

    async def _check_permissions(self, admin: Admin) -> None:
        """Raise BackupError unless the user may write and configure the topic, and set group offsets."""
        cluster = cluster_of(admin)
        needed = {Operation.WRITE: "Write", Operation.ALTER_CONFIGS: "AlterConfigs"}
        if self._positions:
            needed[Operation.READ] = "Read"

        permitted = (await cluster.call(permissions_by_topic([self.name])))[self.name]
        missing = [
            f"{word} on the topic {self.name}"
            for operation, word in needed.items()
            if operation not in permitted
        ]
        for group in sorted({reader.group for reader in self._positions}):
            try:
                await cluster.call(check_group_permission(group))
            except AuthorizationFailed:
                missing.append(f"Read on the group {group}")

        if missing:
            raise BackupError(f"The restore needs these ACLs: {', '.join(missing)}. Nothing was changed.")

    async def _check_groups_stopped(self, admin: Admin) -> None:
        groups = {reader.group for reader in self._positions}
        for group in await admin.list_groups():
            if group.id in groups and group.state not in (GroupState.EMPTY, GroupState.DEAD):
                raise BackupError(
                    f"Stop the group {group.id} first. Brokers can't set its offsets in {self.name} while "
                    "it is running. Nothing was changed."
                )

    async def _has_expired_records(self, admin: Admin) -> bool:
        """Return whether the oldest record is already past the finished topic's retention."""
        [entries] = (await admin.describe_configs([self.name])).values()
        configs = {entry.name: entry.value or "" for entry in entries} | self._configs
        retention_ms = int(configs["retention.ms"])
        return "delete" in configs["cleanup.policy"] and 0 <= retention_ms < wall_ms() - self._oldest_ms

    async def _produce(
        self, producer: Producer, positions: dict[Reader, int], progress: ProgressCallback
    ) -> dict[Reader, int]:
        """Produce the records, and return the groups' translated positions.

        A translated position is the number of restored records that precede the old position. If other
        producers are already writing to the topic, a group may therefore see some records twice, but it never
        skips a restored one.
        """
        waiting = defaultdict[int, list[Reader]](list)
        for reader in sorted(positions, key=positions.__getitem__, reverse=True):
            waiting[reader.partition].append(reader)

        counts = defaultdict[int, int](int)
        translated = {}
        async for (_, index), record in self._records.read(progress):
            while waiting[index] and positions[waiting[index][-1]] <= record.offset:
                translated[waiting[index].pop()] = counts[index]
            if record.offset < self._tombstones.get((index, record.key), -1):
                continue  # compaction would remove it again, but only much later
            if record.timestamp >= 0:
                self._oldest_ms = min(self._oldest_ms, record.timestamp)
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
