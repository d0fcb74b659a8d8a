"""Keeps a process in its group by sending heartbeats to the coordinator."""

import asyncio
import logging
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.streams_groups import describe_streams_group, forget_topology
from ottla.client.core.call import Coordinator, RetriableError, error_code
from ottla.client.core.producer.transactions import ConsumerGroupMetadata
from ottla.client.core.restored_cluster import ClusterRestored
from ottla.net.channel import Disconnected
from ottla.ottla_command import tool_command
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.streams.group.member import MemberDescription, StreamsMember
from ottla.streams.group.problems import PROBLEM_TIMEOUT_MS, Problem, ProblemCode
from ottla.streams.group.tasks import NO_TASKS, ChangelogProgress, HostInfo, TaskId, Tasks
from ottla.streams.topology.graph import TopologyError

_LEAVE_TIMEOUT_S = 5
_UNSUPPORTED = (
    "The cluster does not support streams groups. They require Ottla or Apache Kafka 4.2 or newer, and this "
    "feature: {} upgrade --feature streams.version=1"
)
_OTHER_TOPOLOGY = (
    "Other processes of %s are running a different version of the topology. This process will start once "
    "they have stopped. A process that was killed or has a group_instance_id counts as running until its "
    "session times out, after 45 seconds by default."
)
_OTHER_INSTANCE = (
    "Another process of %s has the same group_instance_id. This process will start once the other one has "
    "stopped. A process that was killed counts as running until its session times out, after 45 seconds by "
    "default."
)
_RETRY_MS = 500
_OLD_VERSION_REJECTIONS = 2
"""How many times the topology must be rejected before we assume that an older version is running. A single
rejection may just be a race between processes that run this version."""
_STUCK = (
    "The steps have been processing the same records for more than max_poll_interval_ms=%d. The partitions "
    "will be reassigned to other processes of %s."
)
_log = logging.getLogger("ottla.streams")


class Membership:
    """A member of the application's group.

    `run` sends the heartbeats. It can run in a separate thread, so that heartbeats continue while a step
    blocks the tasks' event loop. All other public methods are called from the tasks' thread.
    """

    def __init__(
        self,
        cluster: Cluster,
        description: MemberDescription,
        progress: Callable[[], Mapping[TaskId, ChangelogProgress]],
    ) -> None:
        """`run` closes `cluster` when it exits. `progress` returns each task's restore progress."""
        self._cluster = cluster
        self._member = StreamsMember(description)
        self._progress = progress
        self._max_poll_interval_s = description.rebalance_timeout_ms / 1000
        self.is_connected = True
        """Whether the last heartbeat reached the coordinator."""
        self._is_static = description.instance_id is not None
        self._confirmations = self._known_confirmations = 0
        self._confirmed_s = 0.0
        """When `_is_stuck` last noticed a new `confirm` call."""
        self._coordinator = Coordinator(description.group_id)
        self._loop: asyncio.AbstractEventLoop | None = None
        """The event loop that `run` is running on."""
        self._confirmed = asyncio.Event()
        self._problem_since_s: dict[Problem, float] = {}
        self._topology_rejections = self._instance_rejections = 0
        self._new_ids: tuple[str, str] | None = None
        """The ids passed to `change_ids`, held here until the member has left the group under its old id."""

    @property
    def identity(self) -> ConsumerGroupMetadata:
        """The identity to commit offsets with, so that the coordinator can fence a former member."""
        return self._member.identity

    @property
    def assigned(self) -> Tasks | None:
        """The tasks to run, or None before the first assignment. An assignment can be empty."""
        return self._member.assigned if self._new_ids is None else NO_TASKS

    @property
    def endpoints(self) -> Mapping[TopicPartition, HostInfo]:
        """The query endpoint of the member that processes each partition."""
        return self._member.endpoints

    @property
    def standby_endpoints(self) -> Mapping[TopicPartition, Sequence[HostInfo]]:
        """The query endpoints of the members that hold a standby replica of each partition."""
        return self._member.standby_endpoints

    @property
    def is_waiting(self) -> bool:
        """Whether the coordinator will assign tasks later, for example once it has created the topics."""
        return self.assigned is None or any(
            problem.status is not ProblemCode.STALE_TOPOLOGY for problem in self._member.problems
        )

    @property
    def obstacle(self) -> str:
        """The reason why this process hasn't received its tasks yet, or "" if there is none."""
        for problem in self._member.problems:
            if problem.status is not ProblemCode.STALE_TOPOLOGY:
                return problem.detail
        if self.assigned is None or self.identity.generation <= 0:
            return f"The process is joining the group {self._coordinator.key}."
        return ""

    @property
    def awaits_old_version(self) -> bool:
        """Whether this process can't join until the processes running another version have stopped."""
        return self._topology_rejections >= _OLD_VERSION_REJECTIONS and self.assigned is None

    def confirm(self, owned: Tasks) -> None:
        """Report which tasks this process is running, so that other members can take over the rest.

        Call this before each poll. If it isn't called for `max_poll_interval_ms`, the process leaves the
        group and its tasks are reassigned.
        """
        self._confirmations += 1
        if self._member.confirm(owned) and self._loop is not None:
            self._loop.call_soon_threadsafe(self._confirmed.set)

    def keep(self) -> None:
        """Stay in the group without polling.

        Use this while the tasks are waiting for calls that have their own timeout.
        """
        self._confirmations += 1

    def change_ids(self, process_id: str, member_id: str) -> None:
        """Give up all tasks now, then leave and rejoin with these ids at the next heartbeat."""
        self._new_ids = process_id, member_id

    async def run(self, leaves_group: Callable[[], bool | None]) -> None:
        """Send heartbeats until cancelled. Raises TopologyError or ApiError on a fatal error.

        On exit, `leaves_group` is called to decide whether to leave the group. If it returns None, a dynamic
        member leaves and a static member stays (KIP-1284).
        """
        self._loop = asyncio.get_running_loop()
        try:
            await self._send_heartbeats()
        finally:
            leaves = leaves_group()
            # A dynamic member stays by simply not sending anything.
            if leaves is not False or self._is_static:
                await self._leave(returns=not leaves)
            await self._cluster.close()

    async def _send_heartbeats(self) -> None:
        while True:
            self._confirmed.clear()
            if self._member.must_stop:
                await self._confirmed.wait()
                continue

            if self._new_ids is not None:
                await self._leave()
                self._member.change_ids(*self._new_ids)
                self._new_ids = None
                continue

            if self._is_stuck():
                _log.warning(_STUCK, self._max_poll_interval_s * 1000, self._coordinator.key)
                await self._leave()
                self._member.lose_tasks()
                continue

            try:
                interval_ms = await self._send_heartbeat()
                if self._member.must_describe:
                    await self._describe_topology()
            except (Disconnected, RetriableError):
                if self.is_connected:
                    _log.warning("The coordinator for %s is not available. Retrying.", self._coordinator.key)
                self.is_connected = False
                self._member.handle_disconnect()
                self._cluster.forget_coordinator(self._coordinator)
                await asyncio.sleep(self._cluster.settings.retry_backoff_ms / 1000)
                continue

            if not self.is_connected:
                _log.info("The coordinator for %s is available again.", self._coordinator.key)
            self.is_connected = True

            with suppress(TimeoutError):
                async with asyncio.timeout(interval_ms / 1000):
                    await self._confirmed.wait()

    def _is_stuck(self) -> bool:
        """Return whether the application has gone too long without calling `confirm`."""
        now_s = asyncio.get_running_loop().time()
        if self._known_confirmations != self._confirmations:
            self._known_confirmations = self._confirmations
            self._confirmed_s = now_s
        return self._confirmations > 0 and now_s >= self._confirmed_s + self._max_poll_interval_s

    async def _leave(self, *, returns: bool = False) -> None:
        """Leave the group.

        The tasks are reassigned immediately, unless the member is static and `returns` is set.
        """
        with suppress(ClusterRestored, Disconnected, RetriableError, TimeoutError, UnsupportedVersion):
            async with asyncio.timeout(_LEAVE_TIMEOUT_S):
                await self._cluster.request(self._coordinator, self._member.leave(returns=returns))

    async def _send_heartbeat(self) -> int:
        """Send one heartbeat, and return the delay until the next one in milliseconds."""
        member = self._member
        now_s = asyncio.get_running_loop().time()
        owned = member.owned
        progress = member.progress_reports.next_report(self._progress(), now_s)

        try:
            response = await self._cluster.request(self._coordinator, member.heartbeat(progress))
            is_coordinator = member.handle_response(owned, response)
        except UnsupportedVersion:
            raise self._unsupported_error() from None
        except ApiError as error:
            if error.code is ErrorCode.UNSUPPORTED_VERSION:
                raise self._unsupported_error() from None
            if error.code is ErrorCode.INVALID_REQUEST and "Topology updates" in str(error):
                return await self._replace_topology()
            if error.code is ErrorCode.UNRELEASED_INSTANCE_ID:
                return await self._replace_instance()
            raise

        if not is_coordinator:
            raise RetriableError(ErrorCode.NOT_COORDINATOR)
        if member.must_fetch_assignment and response.error_code == ErrorCode.NONE:
            await self._fetch_assignment()
        self._check_problems()
        return member.interval_ms

    async def _fetch_assignment(self) -> None:
        call = describe_streams_group(self._coordinator.key)
        with suppress(ApiError):  # if the group or the permission is gone, the next heartbeat reports it
            self._member.handle_description(call.read(await self._cluster.request(call.to, call.request)))

    async def _replace_topology(self) -> int:
        """Ask the coordinator to forget an earlier topology, provided that no process still runs it.

        Returns the time until the next heartbeat in milliseconds.
        """
        call = forget_topology(self._coordinator.key)
        if call.read(await self._cluster.request(call.to, call.request)):
            self._topology_rejections = 0
            return 0

        self._topology_rejections += 1
        if self._topology_rejections == _OLD_VERSION_REJECTIONS:
            _log.warning(_OTHER_TOPOLOGY, self._coordinator.key)
        return _RETRY_MS

    async def _replace_instance(self) -> int:
        """Release the `group_instance_id`, which the coordinator still reserves for a killed process.

        The coordinator rejects the release if another process is using the id.

        Returns the time until the next heartbeat in milliseconds.
        """
        request = self._member.leave(returns=True)
        code = error_code((await self._cluster.request(self._coordinator, request)).error_code)
        if code is ErrorCode.NONE:
            return 0

        if not self._instance_rejections:
            _log.warning(_OTHER_INSTANCE, self._coordinator.key)
        self._instance_rejections += 1
        return _RETRY_MS

    async def _describe_topology(self) -> None:
        """Send the topology description.

        If the coordinator rejects the description, the coordinator asks for it again later.
        """
        response = await self._cluster.request(self._coordinator, self._member.describe_topology())
        code = error_code(response.error_code)
        if code is not ErrorCode.NONE:
            _log.warning(
                "The coordinator for %s did not store the topology description: %s",
                self._coordinator.key,
                response.error_message or code.name,
            )

    def _unsupported_error(self) -> ApiError:
        command = tool_command("features", "--bootstrap-server", self._cluster.address)
        return ApiError(ErrorCode.UNSUPPORTED_VERSION, _UNSUPPORTED.format(command))

    def _check_problems(self) -> None:
        """Log new problems, and raise TopologyError if any has outlasted its timeout."""
        now_s = asyncio.get_running_loop().time()
        before = self._problem_since_s
        self._problem_since_s = {problem: before.get(problem, now_s) for problem in self._member.problems}

        for problem, since_s in self._problem_since_s.items():
            timeout_ms = PROBLEM_TIMEOUT_MS.get(problem.status)
            if timeout_ms is None and problem not in before:
                _log.info("%s", problem.text(tool_command("topics")))
            if timeout_ms is not None and now_s - since_s >= timeout_ms / 1000:
                raise TopologyError(problem.text(tool_command("topics")))
