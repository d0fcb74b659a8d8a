"""Deletes a topic's oldest records while consumers are still reading them."""

import asyncio
from typing import NamedTuple, TypeVar

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.core.admin.configs import alter_configs
from ottla.client.core.admin.records import delete_records
from ottla.client.core.call import Call
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.sim.checkers.whole_node import partitions_of
from ottla.sim.cluster.isr_checker import newest_image
from ottla.sim.cluster.log_start_checker import LogStartChecker
from ottla.sim.cluster.members import Members
from ottla.sim.cluster.roles import ORDERS
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld

_NAME = TopicPartition(ORDERS, 0)
_TOPIC = ConfigResource(ConfigResourceType.TOPIC, ORDERS)
Result = TypeVar("Result")
_LOW_RETENTION = {"retention.bytes": "3000"}


class _InSync(NamedTuple):
    """The partition's ISR. `lives` maps each member's host to its number of restarts."""

    partition_epoch: int
    lives: dict[str, int]


class RecordDeletion:
    """Tells `LogStartChecker` to expect a deletion, then deletes records by DeleteRecords or retention."""

    def __init__(self, world: SimWorld, members: Members, starts: LogStartChecker) -> None:
        self._random = world.random
        self._members = members
        self._starts = starts

    async def expire(self, lasts_s: float) -> None:
        """Set a low `retention.bytes` for `lasts_s` seconds."""
        self._starts.allow_retention()
        await self._call(alter_configs(_TOPIC, _LOW_RETENTION, []))
        await asyncio.sleep(lasts_s)
        await self._call(alter_configs(_TOPIC, {}, list(_LOW_RETENTION)))

    async def delete(self, leader: SimMachine) -> None:
        """Delete some records, and check that all in-sync replicas have deleted them. Raises Violation."""
        partition = partitions_of(leader.running).find(*_NAME)
        if partition is None:
            return

        offset = self._random.randint(partition.log.log_start_offset, partition.high_watermark)
        self._starts.allow(_NAME, offset)
        before = self._in_sync()
        deleted = await self._call(delete_records(leader.config.node_id, {_NAME: offset}))
        if deleted is None or deleted[_NAME].error is not ErrorCode.NONE:
            return

        if before != self._in_sync():
            return  # a replica that was out of sync or restarted may not know the new start offset yet
        for host, replica in self._starts.replicas(_NAME):
            start = replica.log.log_start_offset
            if start < offset and host in before.lives:
                raise Violation(
                    Invariant.DELETE_RECORDS,
                    f"{_NAME} was deleted up to {offset}, but starts at {start} on {host}",
                )

    def _in_sync(self) -> _InSync:
        """Return the ISR according to the active controller, or an empty one if none is active."""
        image = newest_image(self._members.controllers)
        topic = None if image is None else image.topics.by_name(ORDERS)
        if topic is None:
            return _InSync(0, {})

        state = topic.partitions[_NAME.partition]
        brokers = [broker for broker in self._members.brokers if broker.config.node_id in state.isr]
        return _InSync(state.partition_epoch, {broker.host: broker.disk.life for broker in brokers})

    async def _call(self, call: Call[Result]) -> Result | None:
        """Return the result of `call`, or None if its outcome is unknown."""
        cluster = self._members.connect("janitor")
        try:
            return await cluster.call(call)
        except (ApiError, CallTimedOut):
            return None
        finally:
            await cluster.close()
