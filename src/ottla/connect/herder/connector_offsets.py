"""Lets operators read and change a connector's offsets (KIP-875)."""

from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

from ottla.client import Admin
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.client.runtime.ports import wall_ms
from ottla.connect.api.errors import as_connect_error
from ottla.connect.api.snapshot_source import SnapshotRequest
from ottla.connect.core.config_state import Properties, TargetState
from ottla.connect.core.source_offsets import SourceOffset
from ottla.connect.herder import jobs
from ottla.connect.herder.errors import BadRequest, Unavailable
from ottla.connect.herder.source_offsets import SourceOffsets
from ottla.connect.herder.worker_state import WorkerState
from ottla.protocol.errors import ApiError, ErrorCode, GroupNotFound, InvalidTopic, UnknownTopicOrPartition
from ottla.protocol.ids import TopicPartition

_STOP_S: Final = 30
_TOPIC = "kafka_topic"
_PARTITION = "kafka_partition"
_OFFSET = "kafka_offset"
_HAS_MEMBERS: Final = (
    ErrorCode.NON_EMPTY_GROUP,
    ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC,
    ErrorCode.UNKNOWN_MEMBER_ID,
)


class ConnectorOffsets:
    """Reads and changes the offsets of sources and sinks.

    Sink offsets are represented like source offsets, with fields such as `kafka_topic`. All methods can raise
    KafkaError, or ConnectError if the connector's code fails.
    """

    def __init__(self, worker: WorkerState, sources: SourceOffsets) -> None:
        self._worker = worker
        self._sources = sources

    async def read(self, name: str, properties: Properties) -> list[SourceOffset]:
        clients = await self._worker.host.call(jobs.find_clients, properties)
        with as_connect_error():
            if clients.group is None:
                return await self._sources.load(name, properties)
            async with Admin(**clients.settings) as admin:
                committed = await admin.fetch_group_offsets(clients.group)

        return [
            SourceOffset(
                {_PARTITION: partition.partition, _TOPIC: partition.topic},
                {_OFFSET: committed[partition].offset},
            )
            for partition in sorted(committed)
        ]

    async def lag(self, properties: Properties) -> int | None:
        """Count the offsets after a sink's committed ones, or return None if it has never committed."""
        clients = await self._worker.host.call(jobs.find_clients, properties)
        if clients.group is None:
            return None
        with as_connect_error():
            async with Admin(**clients.settings) as admin:
                committed = await admin.fetch_group_offsets(clients.group)
                starts = (await admin.find_offsets(dict.fromkeys(committed, EARLIEST))).complete()
                ends = (await admin.find_offsets(dict.fromkeys(committed, LATEST))).complete()

        lags = [max(0, ends[at].offset - max(committed[at].offset, starts[at].offset)) for at in committed]
        return sum(lags) if lags else None

    async def change(self, name: str, properties: Properties, offsets: Sequence[SourceOffset] | None) -> None:
        """Set or delete the given offsets.

        If `offsets` is None, delete all offsets. Raises BadRequest or Unavailable.
        """
        await self._wait_until_stopped(name)
        clients = await self._worker.host.call(jobs.find_clients, properties)
        if clients.group is not None:
            parsed = None if offsets is None else dict(map(_sink_offset, offsets))
            return await _change_sink_offsets(clients.settings, clients.group, parsed)

        with as_connect_error():
            if offsets is None:
                offsets = [
                    stored._replace(offset=None) for stored in await self._sources.load(name, properties)
                ]
            await self._worker.host.call(jobs.check_offsets, properties, offsets)

        await self._worker.logs.configs.read_to_end()
        await self._wait_until_stopped(name)  # the connector may have been resumed in the meantime
        with as_connect_error():
            return await self._sources.store(name, properties, offsets)

    async def store_request(self, name: str, properties: Properties, request: SnapshotRequest) -> None:
        """Store a request for a source task to apply when it next starts. Raises BadRequest."""
        if refusal := await self._worker.host.call(jobs.rejection_reason, properties, request):
            raise BadRequest(refusal)
        with as_connect_error():
            await self._sources.store(name, properties, [SourceOffset(*request.as_offset(wall_ms()))])

    async def _wait_until_stopped(self, name: str) -> None:
        """Wait until all tasks have stopped, because a later commit would overwrite the new offsets."""
        worker = self._worker
        if worker.configs.target(name) is not TargetState.STOPPED:
            raise BadRequest(
                "Connectors must be in the STOPPED state before their offsets can be modified. This can be "
                "done for the specified connector by issuing a 'PUT' request to the "
                f"'/connectors/{name}/stop' endpoint"
            )

        def has_stopped() -> bool:
            is_idle = worker.plan is not None and not worker.plan.has_tasks_of(name)
            return is_idle and not worker.configs.task_ids(name) and not worker.needs_fencing(name)

        if not await worker.changes.until(has_stopped, _STOP_S):
            raise Unavailable(f"The tasks of connector {name} have not stopped yet. Try again.")


async def _change_sink_offsets(
    settings: dict[str, Any], group: str, parsed: dict[TopicPartition, int | None] | None
) -> None:
    with as_connect_error():
        async with Admin(**settings) as admin:
            unknown = [partition for partition in parsed or () if not await _exists(admin, partition)]
            is_changed = not unknown and await _change_unless_in_use(admin, group, parsed)

    if unknown:
        raise BadRequest(f"The topic '{unknown[0].topic}' has no partition {unknown[0].partition}.")
    if not is_changed:
        raise Unavailable(
            f"The group {group} still has members. A task that was killed remains a member until its "
            "session.timeout.ms expires. Stop the group's other consumers, and try again."
        )


async def _exists(admin: Admin, partition: TopicPartition) -> bool:
    try:
        [topic] = await admin.describe_topics([partition.topic])
    except (UnknownTopicOrPartition, InvalidTopic):
        return False
    return partition.partition < len(topic.partitions)


async def _change_unless_in_use(
    admin: Admin, group: str, parsed: dict[TopicPartition, int | None] | None
) -> bool:
    try:
        await _change_in_group(admin, group, parsed)
    except ApiError as error:
        if error.code not in _HAS_MEMBERS:
            raise
        return False
    return True


async def _change_in_group(admin: Admin, group: str, parsed: dict[TopicPartition, int | None] | None) -> None:
    if parsed is None:
        with suppress(GroupNotFound):
            await admin.delete_group(group)
        return

    if numbers := {partition: offset for partition, offset in parsed.items() if offset is not None}:
        await admin.alter_group_offsets(group, numbers)
    if deleted := [partition for partition in parsed if partition not in numbers]:
        with suppress(GroupNotFound):
            await admin.delete_group_offsets(group, deleted)


def _sink_offset(requested: SourceOffset) -> tuple[TopicPartition, int | None]:
    partition, offset = requested
    if partition is None or not partition.keys() >= {_TOPIC, _PARTITION}:
        raise BadRequest(
            f"The partition for a sink connector offset must contain the keys '{_TOPIC}' and '{_PARTITION}'"
        )
    if partition[_TOPIC] in (None, ""):
        raise BadRequest("Kafka topic names must be valid strings and may not be null")
    if offset is not None and _OFFSET not in offset:
        raise BadRequest(
            f"The offset for a sink connector should either be null or contain the key '{_OFFSET}'"
        )

    index = _number(partition[_PARTITION], "partition", 2**31)
    number = None if offset is None else _number(offset[_OFFSET], "offset", 2**63)
    return TopicPartition(str(partition[_TOPIC]), index), number


def _number(given: object, kind: str, limit: int) -> int:
    if (text := str(given)).isascii() and text.isdigit() and len(text) < 20 and int(text) < limit:
        return int(text)
    raise BadRequest(
        f"Failed to parse the following Kafka {kind} value in the provided offsets: '{given}'. "
        f"{kind.title()} values for sink connectors need to be integers."
    )
