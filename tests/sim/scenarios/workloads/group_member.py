"""A member of a classic group that joins, commits offsets and leaves."""

import asyncio
import json
from random import Random
from typing import Any

from ottla.net.channel import Disconnected
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.heartbeat_request import HeartbeatRequest
from ottla.protocol.wire.messages.join_group_request import JoinGroupRequest, JoinGroupRequestProtocol
from ottla.protocol.wire.messages.leave_group_request import LeaveGroupRequest, MemberIdentity
from ottla.protocol.wire.messages.offset_commit_request import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from ottla.protocol.wire.messages.sync_group_request import SyncGroupRequest, SyncGroupRequestAssignment
from ottla.sim.history import History
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.client import SimClient

_SESSION_MS = 6_000
_REBALANCE_MS = 5_000
_COMMIT_VERSION = 9


class GroupMember:
    """One of several members of a group, which assigns partitions by range."""

    def __init__(
        self, group: str, name: str, partitions: list[TopicPartition], history: History, random: Random
    ) -> None:
        self._group = group
        self._partitions = partitions
        self._history = history
        self._random = random
        self._client = SimClient(name)
        self._member = ""
        self._generation = -1
        self._owned: list[TopicPartition] = []
        self._power_cuts = 0
        self.stopping = False

    async def run(self) -> None:
        while not self.stopping:
            try:
                if self._generation < 0:
                    await self._join()
                else:
                    await self._act_as_member()
                await asyncio.sleep(self._random.expovariate(4))
            except Disconnected:
                await asyncio.sleep(0.1)
                self._maybe_crash()
        self._client.close()

    def _maybe_crash(self) -> None:
        """Sometimes forget the member id, as a crashed client does, so that the old member stays behind."""
        if self._random.random() < 0.3:
            self._generation = -1
            self._member = ""
            self._owned = []

    async def _join(self) -> None:
        request = JoinGroupRequest(
            group_id=self._group,
            session_timeout_ms=_SESSION_MS,
            rebalance_timeout_ms=_REBALANCE_MS,
            member_id=self._member,
            protocol_type="consumer",
            protocols=[JoinGroupRequestProtocol(name="range", metadata=b"")],
        )
        response = await self._client.ask(request)
        error = ErrorCode(response.error_code)
        if error is ErrorCode.MEMBER_ID_REQUIRED:
            self._member = response.member_id
            self._maybe_crash()
        elif error is ErrorCode.UNKNOWN_MEMBER_ID:
            self._member = ""
        elif error is ErrorCode.NONE:
            self._member = response.member_id
            await self._sync(response)

    async def _sync(self, joined: Any) -> None:
        power_cuts = self._history.power_cuts
        request = SyncGroupRequest(
            group_id=self._group,
            generation_id=joined.generation_id,
            member_id=self._member,
            protocol_type="consumer",
            protocol_name="range",
            assignments=self._assign([member.member_id for member in joined.members]),
        )
        response = await self._client.ask(request)
        if response.error_code != ErrorCode.NONE or self._history.power_cuts != power_cuts:
            return
        self._generation = joined.generation_id
        self._power_cuts = power_cuts
        self._owned = [TopicPartition(*pair) for pair in json.loads(response.assignment or b"[]")]
        for partition in self._owned:
            self._history.record_owner(self._group, self._generation, partition, self._member)

    def _assign(self, members: list[str]) -> list[SyncGroupRequestAssignment]:
        """Return the assignment by range. `members` is empty unless this member is the group's leader."""
        share = -(-len(self._partitions) // max(1, len(members)))
        return [
            SyncGroupRequestAssignment(
                member_id=member,
                assignment=json.dumps(self._partitions[index * share : (index + 1) * share]).encode(),
            )
            for index, member in enumerate(sorted(members))
        ]

    async def _act_as_member(self) -> None:
        dice = self._random.random()
        if dice < 0.04:
            await self._leave()
        elif dice < 0.5 and self._owned:
            await self._commit(self._random.choice(self._owned))
        else:
            request = HeartbeatRequest(
                group_id=self._group, generation_id=self._generation, member_id=self._member
            )
            self._handle_error(ErrorCode((await self._client.ask(request)).error_code))

    async def _leave(self) -> None:
        request = LeaveGroupRequest(
            group_id=self._group, members=[MemberIdentity(member_id=self._member, reason="it left")]
        )
        await self._client.ask(request)
        self._generation = -1
        self._member = ""
        self._owned = []

    async def _commit(self, partition: TopicPartition) -> None:
        """Commit the next offset.

        Sometimes use the previous generation, which the coordinator must refuse.
        """
        stale = self._random.random() < 0.2
        generation = self._generation - stale
        offset = self._next_offset(partition) if not stale else 0
        topic = OffsetCommitRequestTopic(
            name=partition.topic,
            partitions=[
                OffsetCommitRequestPartition(partition_index=partition.partition, committed_offset=offset)
            ],
        )
        request = OffsetCommitRequest(
            group_id=self._group,
            generation_id_or_member_epoch=generation,
            member_id=self._member,
            topics=[topic],
        )
        response = await self._client.ask(request, _COMMIT_VERSION)
        error = ErrorCode(response.topics[0].partitions[0].error_code)
        if error is not ErrorCode.NONE:
            self._handle_error(error)
        elif self._power_cuts != self._history.power_cuts:
            self._generation = -1  # after a power loss the same generation may exist twice
        elif stale:
            raise Violation(
                Invariant.COMMITTED_OFFSETS,
                f"{self._group} accepted a commit of generation {generation} after {self._generation}",
            )
        else:
            self._history.record_commit(self._group, partition, offset)

    def _next_offset(self, partition: TopicPartition) -> int:
        """Return a higher offset than any member of the group has committed."""
        self._history.attempted[self._group, partition] = (
            self._history.attempted.get((self._group, partition), 0) + 1
        )
        return self._history.attempted[self._group, partition]

    def _handle_error(self, error: ErrorCode) -> None:
        if error in (ErrorCode.ILLEGAL_GENERATION, ErrorCode.REBALANCE_IN_PROGRESS):
            self._generation = -1
        elif error is ErrorCode.UNKNOWN_MEMBER_ID:
            self._generation = -1
            self._member = ""
