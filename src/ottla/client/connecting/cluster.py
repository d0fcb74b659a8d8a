"""Manages a client's connections to one cluster, and makes calls with retries."""

import asyncio
import logging
from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Protocol, TypeVar

from ottla.client.connecting.attempt import Attempt
from ottla.client.connecting.failure_detector import FailureDetector
from ottla.client.connecting.notices import ExtraWarning, Notice, TopicErrors, Unreachable
from ottla.client.connecting.responsiveness import Responsiveness
from ottla.client.connecting.security import NoToken, security_of
from ottla.client.connecting.staggered import open_staggered
from ottla.client.core.admin.cluster import CONTROLLERS, describe_cluster
from ottla.client.core.call import (
    MOVED,
    AnyNode,
    Call,
    CallTarget,
    Controller,
    Coordinator,
    Node,
    RetriableError,
    error_code,
)
from ottla.client.core.cluster_view import ClusterView, NodeAddress, metadata_request
from ottla.client.core.coordinators import find_coordinator
from ottla.client.core.health import Health
from ottla.client.core.restored_cluster import ClusterRestored
from ottla.client.core.settings import ClientSettings
from ottla.client.runtime.ports import current_ports
from ottla.metrics.collector import Collector
from ottla.net.backoff import Backoff
from ottla.net.channel import Channel, Disconnected, Traffic
from ottla.protocol.errors import ApiError, AuthenticationFailed, ErrorCode
from ottla.protocol.uuid import is_restored
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.metadata_response import MetadataResponse

Result = TypeVar("Result")
Address = tuple[str, int]
TRAFFIC = {kind: Traffic() for kind in ("producer", "consumer", "admin_client")}
"""Traffic totals for all clients in this process, by kind of client."""
_CLOSING_S = 5
_HEAD_START_S = 1.0
_log = logging.getLogger("ottla.client")


class Cluster:
    """Connects to a cluster's nodes and sends them requests. Bootstrap nodes have the ids -1, -2, etc."""

    def __init__(
        self,
        bootstrap: Sequence[Address],
        settings: ClientSettings,
        notify: Callable[[Notice], None] | None = None,
        *,
        uses_controllers: bool = False,
        kind: str = "admin_client",
    ) -> None:
        """Set `uses_controllers` if the bootstrap list contains controllers instead of brokers.

        The active controller then handles all calls.

        If `notify` is given, it is called for lost connections, which are then not logged. `kind` selects the
        `TRAFFIC` entry that the connections count towards.
        """
        self.settings = settings
        self._traffic = TRAFFIC[kind]
        self.view = ClusterView()
        self.metrics = Collector(current_ports().wall_s)
        self.bootstrap = [NodeAddress(-1 - index, host, port) for index, (host, port) in enumerate(bootstrap)]
        self.notify = notify or self._log_notice
        self.on_refused_credentials: Callable[[AuthenticationFailed], None] | None = None
        """An optional callback for authentication failures. If a callback is set, a node that fails
        authentication is treated as unreachable."""
        self.never_created: Container[str] = frozenset()
        """Topics that a metadata request must not auto-create, because they need special configuration."""

        self._is_cut_off = False
        """Whether the loss of all connections has been logged."""
        self.uses_controllers = uses_controllers
        self._security = security_of(settings, current_ports().entropy)
        self._channels: dict[tuple[str, int], Channel] = {}
        self._replaced: list[Channel] = []
        """Channels that may still be closing."""
        self._opening = defaultdict[tuple[str, int], asyncio.Lock](asyncio.Lock)
        self._failures: dict[int, int] = {}
        self._reconnect_at_s: dict[int, float] = {}
        """The event loop time at which each node's reconnect back-off expires."""

        self.is_closed = False
        self._responsiveness = Responsiveness(lambda: self.request(AnyNode(), metadata_request([])))
        self._coordinators: dict[Coordinator, NodeAddress] = {}
        self._failure_detector = FailureDetector(self.view, self._new_channel, self._disconnect_unlisted)

    @property
    def address(self) -> str:
        """The bootstrap list, as in `--bootstrap-server`."""
        return ",".join(f"{node.host}:{node.port}" for node in self.bootstrap)

    @property
    def is_connected(self) -> bool:
        """Whether at least one connection to a node is open."""
        return any(not channel.closed for channel in list(self._channels.values()))

    def health(self, *, is_started: bool) -> Health:
        """Return the client's health, judging only by the state of its connections."""
        if self.is_closed:
            return Health("stopped")
        if not is_started:
            return Health("starting")
        if not (self._responsiveness.check() and self.is_connected):
            return Health("waiting", f"No broker at {self.address} is responding.")
        return Health("running")

    async def call(
        self, call: Call[Result], timeout_ms: int | None = None, *, connection_name: str = ""
    ) -> Result:
        """Make a call, with retries, and return its result.

        Raises ApiError, UnsupportedVersion, CallTimedOut.
        """
        within_s = (self.settings.default_api_timeout_ms if timeout_ms is None else timeout_ms) / 1000
        attempt = Attempt(asyncio.get_running_loop().time() + within_s)
        try:
            async with asyncio.timeout(within_s):
                return await self._call_with_retries(call, attempt, connection_name)
        except TimeoutError:
            raise attempt.timeout_error(call.name) from None

    async def call_all(self, calls: Iterable[Call[Result]], timeout_ms: int | None = None) -> list[Result]:
        """Make all calls in parallel and return their results in order.

        If any call fails, the first error is raised once all the calls have finished.
        """
        outcomes = await asyncio.gather(
            *(self.call(call, timeout_ms) for call in calls), return_exceptions=True
        )
        results = []
        for outcome in outcomes:
            if isinstance(outcome, BaseException):
                raise outcome
            results.append(outcome)
        return results

    async def back_off(self, failures: int) -> None:
        """Sleep for the retry back-off that follows `failures` consecutive failures."""
        backoff = Backoff(self.settings.retry_backoff_ms, self.settings.retry_backoff_max_ms)
        await asyncio.sleep(backoff.delay_s(failures, current_ports().entropy))

    async def refresh(
        self, topics: Iterable[str] | None, *, create: bool = False, name: str = "metadata"
    ) -> ClusterView:
        """Request the metadata of `topics`, or of all topics, and update the view.

        `name` identifies the call in a timeout message.
        """
        everything = topics is None
        names = None if topics is None else list(topics)
        create = create and not any(topic in self.never_created for topic in names or ())
        request = metadata_request(names, create=create)
        response = await self.call(Call(name, AnyNode(), request, self._check_same_cluster))
        self.view.update(response, everything=everything)

        errors = {
            topic.name: error_code(topic.error_code).name
            for topic in response.topics
            if topic.error_code and topic.name is not None
        }
        if errors:
            self.notify(TopicErrors(errors))
        return self.view

    async def request(
        self, to: CallTarget, request: Message, *, connection_name: str = "", timeout_ms: int = 0
    ) -> Any:
        """Send a request without retries, and return the response. Raises Disconnected.

        Each `connection_name` has its own connection to a node.
        """
        self._responsiveness.on_request()
        channel = await self.channel(to, connection_name)
        return await channel.request(
            request, timeout_s=(timeout_ms or self.settings.request_timeout_ms) / 1000
        )

    async def send(self, channel: Channel, request: Message, version: int | None, timeout_s: float) -> Any:
        """Send one attempt of a call on `channel`. Subclasses may override this. Raises Disconnected."""
        return await channel.request(request, version=version, timeout_s=timeout_s)

    async def channel(self, to: CallTarget, connection_name: str = "") -> Channel:
        """Return an open channel to `to`. Raises Disconnected, RetriableError and ApiError."""
        self.check_open()
        self._responsiveness.loop = asyncio.get_running_loop()
        if isinstance(to, AnyNode) and not self.uses_controllers:
            return await self._any_channel(connection_name)

        # Even a client that only talks to a coordinator needs metadata, to fail over and to detect a restore
        # from backup.
        if not self.view.nodes:
            await self._refresh_nodes()

        match to:
            case Controller() | AnyNode():
                return await self._open(self._node(self.view.controller_id), connection_name)
            case Node(id):
                return await self._open(self._node(id), connection_name)
            case Coordinator():
                return await self._open(await self._coordinator(to), connection_name or "coordinator")

    async def open_first(self, nodes: Iterable[NodeAddress], connection_name: str = "") -> Channel:
        """Return a channel to the first of `nodes` that accepts a connection. Raises Disconnected."""
        head_start_s = min(_HEAD_START_S, self.settings.socket_connection_setup_timeout_ms / 4000)
        return await open_staggered(
            (partial(self._open, node, connection_name) for node in nodes), head_start_s
        )

    def forget_coordinator(self, coordinator: Coordinator) -> None:
        """Forget a coordinator that has moved or is unreachable, so that the next call looks it up."""
        self._coordinators.pop(coordinator, None)

    def disconnect_from(self, node: NodeAddress) -> None:
        """Close all connections to an unresponsive node.

        Calls that can go to any node will then prefer a different one.
        """
        for channel in self._channels.values():
            if (channel.host, channel.port) == (node.host, node.port):
                channel.abort()

    def check_open(self) -> None:
        """Raise RuntimeError if the client has been closed."""
        if self.is_closed:
            raise RuntimeError("The client is closed. Create another one.")

    async def close(self) -> None:
        """Disconnect permanently. Calls in progress and any later calls raise RuntimeError."""
        self.is_closed = True
        self._responsiveness.close()
        await self.disconnect()

    async def disconnect(self) -> None:
        """Flush pending data and close the connections. The next call reconnects."""
        channels = list(self._channels.values())
        self._failure_detector.close()
        for channel in channels:
            channel.close()

        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(_CLOSING_S):
                    for channel in channels:
                        await channel.wait_closed()
        finally:
            for channel in (*channels, *self._replaced):
                channel.abort()  # has no effect on closed channels

    async def _call_with_retries(self, call: Call[Result], attempt: Attempt, connection_name: str) -> Result:
        while True:
            try:
                channel = await self.channel(call.to, connection_name)
                attempt.tries += 1
                remaining_s = max(0.001, attempt.deadline_s - asyncio.get_running_loop().time())
                timeout_s = min(self.settings.request_timeout_ms / 1000, remaining_s)
                version = _version(call, channel)
                return _read(call, await self.send(channel, call.request, version, timeout_s))
            except (Disconnected, RetriableError) as error:
                if isinstance(error, Disconnected) or error.code in MOVED:
                    with suppress(Disconnected, RetriableError):
                        await self._rediscover(call.to)  # the node's address may have changed

            attempt.failed += 1
            await self.back_off(attempt.failed)

    async def _rediscover(self, to: CallTarget) -> None:
        if isinstance(to, Coordinator):
            self.forget_coordinator(to)
        else:
            await self._refresh_nodes()

    async def _refresh_nodes(self) -> None:
        channel = await self._any_channel("")
        if self.uses_controllers:
            call = describe_cluster(CONTROLLERS)
            description = call.read(await channel.request(call.request))
            self.view.controller_id = description.controller_id
            self.view.nodes = {node.id: node for node in description.nodes}
        else:
            self.view.update(self._check_same_cluster(await channel.request(metadata_request([]))))

    def _check_same_cluster(self, response: MetadataResponse) -> MetadataResponse:
        """Return the response, after checking that it comes from the same cluster as before.

        If it doesn't, or if the node asks the client to rebootstrap, disconnect and raise RetriableError. The
        next attempt then uses the bootstrap servers (KIP-899, KIP-1102). Raises ClusterRestored.
        """
        self._reject_restored(response)
        is_other = self.view.cluster_id not in (None, response.cluster_id)
        if is_other or response.error_code == ErrorCode.REBOOTSTRAP_REQUIRED:
            self.view.cluster_id = None
            self.view.nodes.clear()
            for channel in self._channels.values():
                channel.close()
            raise RetriableError(ErrorCode.REBOOTSTRAP_REQUIRED)
        return response

    def _reject_restored(self, response: MetadataResponse) -> None:
        """Disconnect and raise ClusterRestored if the cluster has been replaced by a restored copy."""
        if self.view.cluster_id not in (None, response.cluster_id) and is_restored(response.cluster_id):
            for channel in self._channels.values():
                channel.abort()
            raise ClusterRestored(
                ErrorCode.INCONSISTENT_CLUSTER_ID,
                f"The cluster at {self.address} was restored from a backup, so it may be missing records "
                "that this program has read or written. Restart the program.",
            )

    async def _check_after_outage(self, channel: Channel) -> None:
        """If a connection was lost, check the cluster id before anything else is sent on `channel`."""
        if self.view.cluster_id is not None and any(known.closed for known in self._channels.values()):
            timeout_s = self.settings.socket_connection_setup_timeout_ms / 1000
            try:
                self._reject_restored(await channel.request(metadata_request([]), timeout_s=timeout_s))
            except BaseException:
                channel.abort()
                raise

    def _node(self, id_: int) -> NodeAddress:
        node = self.view.nodes.get(id_)
        if node is None:
            raise Disconnected(f"Node {id_} is not known")
        return node

    async def _coordinator(self, coordinator: Coordinator) -> NodeAddress:
        node = self._coordinators.get(coordinator)
        if node is None:
            call = find_coordinator(coordinator)
            channel = await self._any_channel("")
            node = self._coordinators[coordinator] = _read(call, await channel.request(call.request))
        return node

    async def _any_channel(self, connection_name: str) -> Channel:
        """Return any open channel, or connect to the first node that accepts a connection."""
        for (name, _), channel in self._channels.items():
            if connection_name in ("", name) and not (channel.closed or channel.needs_reauthentication):
                return channel
        return await self.open_first([*self.view.nodes.values(), *self.bootstrap], connection_name)

    async def _open(self, node: NodeAddress, connection_name: str) -> Channel:
        key = (connection_name, node.id)
        was_listed = node.id in self.view.nodes
        async with self._opening[key]:
            existing = self._channels.get(key)
            if existing is not None and (existing.host, existing.port) == (node.host, node.port):
                if existing.needs_reauthentication:  # reconnecting would cost a share consumer its records
                    await existing.reauthenticate(self.settings.socket_connection_setup_timeout_ms / 1000)
                if not existing.closed:
                    return existing

            if was_listed:  # fail fast if the node has left, or each call would time out in turn
                self._node(node.id)
            channel = self._new_channel(node)
            if not self.uses_controllers:
                channel.on_overdue = partial(self._failure_detector.add, node)
            channel.on_response = partial(self._on_response, node.id)

            self.check_open()
            await self._connect(channel, node)
            if self.is_closed:  # the client was closed while connecting
                channel.abort()
            self.check_open()

            self.metrics.count("connection.creation")
            if existing is not None:
                existing.retire()
                self._replaced = [channel for channel in (*self._replaced, existing) if not channel.has_ended]
            self._channels[key] = channel
            return channel

    def _new_channel(self, node: NodeAddress) -> Channel:
        channel = Channel(node.host, node.port, self.settings.client_id, security=self._security)
        channel.traffic = self._traffic
        return channel

    def _disconnect_unlisted(self, gone: Container[int]) -> None:
        """Abort the connections to removed brokers.

        Also abort the connections to bootstrap addresses that may lead to those brokers.
        """
        self._coordinators = {key: node for key, node in self._coordinators.items() if node.id not in gone}
        listed = {(node.host, node.port) for node in self.view.nodes.values()}
        for (_, node_id), channel in self._channels.items():
            if node_id in gone or (node_id < 0 and (channel.host, channel.port) not in listed):
                channel.abort()

    def _on_response(self, node_id: int, latency_ms: float) -> None:
        self._responsiveness.on_response()
        self.metrics.measure("node.request.latency", latency_ms, node_id)

    async def _connect(self, channel: Channel, node: NodeAddress) -> None:
        settings = self.settings
        failures = self._failures.get(node.id, 0)
        if failures:
            await asyncio.sleep(self._reconnect_at_s[node.id] - asyncio.get_running_loop().time())

        try:
            await channel.open(settings.socket_connection_setup_timeout_ms / 1000)
            await self._check_after_outage(channel)
        except Disconnected as error:
            if not failures and isinstance(error.__cause__, NoToken):
                _log.warning("%s. Trying again.", error)
            self._note_failure(node, failures + 1)
            self.notify(Unreachable(node))
            raise
        except AuthenticationFailed as error:
            # Having no channels means that the client has never authenticated.
            if self.on_refused_credentials is None or not self._channels:
                raise
            self._note_failure(node, failures + 1)
            self.on_refused_credentials(error)
            raise Disconnected(str(error)) from error

        if self._failures.pop(node.id, None):
            _log.info("Connected to node %d at %s:%d.", node.id, node.host, node.port)
        if self._is_cut_off:
            self._is_cut_off = False
            _log.warning("Reconnected to the brokers at %s.", self.address)

    def _note_failure(self, node: NodeAddress, failures: int) -> None:
        backoff = Backoff(self.settings.reconnect_backoff_ms, self.settings.reconnect_backoff_max_ms)
        delay_s = backoff.delay_s(failures, current_ports().entropy)
        self._failures[node.id] = failures
        self._reconnect_at_s[node.id] = asyncio.get_running_loop().time() + delay_s

    def _log_notice(self, notice: Notice) -> None:
        """Log extra warnings, each node's first failure, and the loss of the last connection."""
        if isinstance(notice, ExtraWarning):
            _log.warning("%s", notice.text)
        if not isinstance(notice, Unreachable):
            return

        node = notice.node
        if self._failures[node.id] == 1:
            _log.info("Node %d at %s:%d can't be reached.", node.id, node.host, node.port)

        has_tried_all = self._failures.keys() >= self.view.nodes.keys()
        if self._channels and has_tried_all and not self.is_connected and not self._is_cut_off:
            self._is_cut_off = True
            _log.warning("Lost the connection to all brokers at %s. Retrying.", self.address)


def _read(call: Call[Result], response: Any) -> Result:
    """Extract a call's result from the response. Raises ApiError if the response is invalid."""
    try:
        return call.read(response)
    except (LookupError, ValueError) as error:
        text = f"The node sent an invalid response to {call.name}: {error!r}"
        raise ApiError(ErrorCode.UNKNOWN_SERVER_ERROR, text) from error


def _version(call: Call[Any], channel: Channel) -> int | None:
    if call.version_max is None:
        return None
    return min(call.version_max, channel.connection.version_of(call.request))


class HasCluster(Protocol):
    """A producer, a consumer or an admin client."""

    _cluster: Cluster


def cluster_of(client: HasCluster) -> Cluster:
    """Return a client's connections and metadata, for use by Ottla's own services and tools."""
    return client._cluster  # noqa: SLF001  # a property would become public API
