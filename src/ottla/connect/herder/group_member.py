"""Group membership for distributed workers, using the classic protocol with the type `connect`.

Members send their `Share`, and the leader sends the whole `Plan` to each member, both as JSON. Java workers
use different protocol names, so the coordinator won't let the two kinds of worker join the same group.
"""

import asyncio
import logging
from contextlib import suppress
from typing import Any, Final

import msgspec

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.call import COORDINATOR_RETRIABLE, Coordinator, RetriableError, raise_error
from ottla.connect.api.errors import ConnectError
from ottla.connect.config.worker_config import DistributedConfig
from ottla.connect.core.assignment import Plan, Share
from ottla.connect.herder.changes import now_ms
from ottla.connect.herder.rebalancing import Rebalancing
from ottla.connect.herder.worker_state import WorkerState
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.heartbeat_request import HeartbeatRequest
from ottla.protocol.wire.messages.join_group_request import JoinGroupRequest, JoinGroupRequestProtocol
from ottla.protocol.wire.messages.leave_group_request import LeaveGroupRequest, MemberIdentity
from ottla.protocol.wire.messages.sync_group_request import SyncGroupRequest, SyncGroupRequestAssignment

_PROTOCOL_TYPE: Final = "connect"
_JOIN_EXTRA_MS: Final = 5_000
_RETRY_S: Final = 0.2
_PATIENCE_S: Final = 15
_REJOIN: Final = (ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.ILLEGAL_GENERATION, ErrorCode.UNKNOWN_MEMBER_ID)
_log = logging.getLogger("ottla.connect")


class GroupMember:
    """Keeps a worker in its group, rejoining whenever a rebalance is due.

    Heartbeats use a separate connection, so they continue during a join.
    """

    def __init__(
        self, config: DistributedConfig, cluster: Cluster, worker: WorkerState, rebalancing: Rebalancing
    ) -> None:
        self._config = config
        self._cluster = cluster
        self._worker = worker
        self._rebalancing = rebalancing
        self._coordinator = Coordinator(config.group_id)
        topics = (config.config_storage_topic, config.offset_storage_topic, config.status_storage_topic)
        self._protocol = " ".join(("ottla-1", *topics))
        """The group protocol name.

        It includes the names of the internal topics, so that workers with different topics can't join the
        same group.
        """
        self._member_id = ""
        self._generation = -1
        self._must_rejoin = False
        self._session_ends_ms = 0
        """The earliest time at which the coordinator can remove this member."""

    async def run(self) -> None:
        """Maintain membership until cancelled. Raises ConnectError if the group rejects this worker."""
        loops = [asyncio.create_task(work) for work in (self._join(), self._send_heartbeats(), self._watch())]
        try:
            (await asyncio.wait(loops, return_when=asyncio.FIRST_COMPLETED))[0].pop().result()
        finally:
            for loop in loops:
                loop.cancel()
            await asyncio.wait(loops)

    async def leave(self) -> None:
        identity = MemberIdentity(member_id=self._member_id, reason="the worker is stopping")
        with suppress(Disconnected, RetriableError):
            request = LeaveGroupRequest(group_id=self._config.group_id, members=[identity])
            await self._request(request, "heartbeats", self._config.heartbeat_interval_ms)

    async def _join(self) -> None:
        while True:
            try:
                await self._rebalance()
            except (RetriableError, KafkaError) as error:
                self._check_accepted(error)
                if isinstance(error, RetriableError) and error.code is ErrorCode.UNKNOWN_MEMBER_ID:
                    self._on_removed()
                await asyncio.sleep(_RETRY_S)
                continue

            while not (self._must_rejoin or self._rebalancing.is_due()):
                deadline_ms = self._rebalancing.deadline_ms
                timeout_s = None if deadline_ms is None else (deadline_ms + 1 - now_ms()) / 1000
                await self._worker.changes.until(
                    lambda: self._must_rejoin or self._rebalancing.is_due(), timeout_s
                )

    async def _rebalance(self) -> None:
        config = self._config
        timeout_ms = config.rebalance_timeout_ms + _JOIN_EXTRA_MS
        joined = await self._request(self._join_request(), "", timeout_ms)
        if joined.error_code == ErrorCode.MEMBER_ID_REQUIRED:
            self._member_id = joined.member_id
            joined = await self._request(self._join_request(), "", timeout_ms)
        raise_error(joined.error_code, retriable=_REJOIN)

        self._member_id = joined.member_id
        self._generation = joined.generation_id
        self._must_rejoin = False

        is_leader = joined.leader == joined.member_id
        plan = b""
        if is_leader:
            members = [
                msgspec.json.decode(member.metadata, type=Share)._replace(member_id=member.member_id)
                for member in joined.members
            ]
            plan = msgspec.json.encode(await self._rebalancing.make_plan(sorted(members, key=_by_url)))

        request = SyncGroupRequest(
            group_id=config.group_id,
            generation_id=joined.generation_id,
            member_id=joined.member_id,
            protocol_type=_PROTOCOL_TYPE,
            protocol_name=self._protocol,
            assignments=[
                SyncGroupRequestAssignment(member_id=member.member_id, assignment=plan)
                for member in joined.members
            ],
        )

        sent_ms = now_ms()
        synced = await self._request(request, "", timeout_ms)
        raise_error(synced.error_code, retriable=_REJOIN)
        self._extend_session(sent_ms)

        self._rebalancing.follow(
            msgspec.json.decode(synced.assignment, type=Plan),
            joined.member_id,
            generation=joined.generation_id,
            is_leader=is_leader,
        )

    def _join_request(self) -> JoinGroupRequest:
        share = msgspec.json.encode(self._rebalancing.report(self._member_id))
        return JoinGroupRequest(
            group_id=self._config.group_id,
            session_timeout_ms=self._config.session_timeout_ms,
            rebalance_timeout_ms=self._config.rebalance_timeout_ms,
            member_id=self._member_id,
            protocol_type=_PROTOCOL_TYPE,
            protocols=[JoinGroupRequestProtocol(name=self._protocol, metadata=share)],
        )

    def _check_accepted(self, error: Exception) -> None:
        """Handle an error with which the group rejected this worker.

        Raises ConnectError if the worker has never joined the group, and logs a warning otherwise.
        """
        if not isinstance(error, ApiError):
            return

        text = f"The worker can't join the group {self._config.group_id}: {error}"
        if error.code is ErrorCode.INCONSISTENT_GROUP_PROTOCOL:
            text += (
                " The group contains consumers, Java workers, or workers with different topics. "
                "Choose another group.id."
            )

        if self._generation < 0:
            raise ConnectError(text) from None
        _log.warning("%s", text)

    async def _send_heartbeats(self) -> None:
        interval_ms = self._config.heartbeat_interval_ms
        while True:
            await self._worker.changes.until(lambda: self._member_id and self._generation >= 0)
            sent_ms = now_ms()
            member_id = self._member_id
            generation = self._generation
            request = HeartbeatRequest(
                group_id=self._config.group_id, generation_id=generation, member_id=member_id
            )

            try:
                code = (await self._request(request, "heartbeats", interval_ms)).error_code
            except (RetriableError, KafkaError):
                await asyncio.sleep(_RETRY_S)
                continue

            if code in (ErrorCode.NONE, ErrorCode.REBALANCE_IN_PROGRESS):
                self._extend_session(sent_ms)
            if code and (member_id, generation) == (self._member_id, self._generation):
                self._must_rejoin = True
                if code == ErrorCode.UNKNOWN_MEMBER_ID:
                    self._on_removed()
                self._worker.changes.notify()
            await asyncio.sleep(interval_ms / 1000)

    async def _watch(self) -> None:
        """Stop the tasks once the session may have expired, because other workers will take them over."""
        while True:
            while not await self._worker.changes.until(lambda: self._worker.plan is not None, _PATIENCE_S):
                _log.warning(
                    "The worker has not joined the group %s yet. If the brokers are running, check that "
                    "there are at least offsets.topic.replication.factor of them.",
                    self._config.group_id,
                )

            await asyncio.sleep((self._session_ends_ms + 1 - now_ms()) / 1000)
            if self._worker.plan is not None and self._session_ends_ms <= now_ms():
                _log.warning(
                    "The group's coordinator can't be reached. Tasks will be stopped until it is available "
                    "again, except for sources that would lose records."
                )
                self._rebalancing.give_up()

    def _extend_session(self, sent_ms: int) -> None:
        self._session_ends_ms = max(self._session_ends_ms, sent_ms + self._config.session_timeout_ms)

    def _on_removed(self) -> None:
        _log.warning("This worker was removed from the group %s. Rejoining.", self._config.group_id)
        self._member_id = ""
        self._rebalancing.give_up()

    async def _request(self, request: Message, connection_name: str, timeout_ms: int) -> Any:
        """Send a request to the coordinator and return the response. Raises RetriableError or KafkaError."""
        try:
            async with asyncio.timeout(timeout_ms / 1000):  # the timeout includes finding the coordinator
                response = await self._cluster.request(
                    self._coordinator, request, connection_name=connection_name, timeout_ms=timeout_ms
                )
            if response.error_code in COORDINATOR_RETRIABLE:
                raise RetriableError(ErrorCode(response.error_code))
        except (Disconnected, RetriableError, TimeoutError):
            self._cluster.forget_coordinator(self._coordinator)
            raise RetriableError(ErrorCode.COORDINATOR_NOT_AVAILABLE) from None
        return response


def _by_url(share: Share) -> str:
    return share.url
