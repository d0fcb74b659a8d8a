"""Broker calls with short timeouts, so that one unavailable broker doesn't delay the other results."""

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import compress
from typing import Any, Final, NamedTuple, TypeVar

from ottla.client.connecting.attempt import CallTimedOut, unanswered
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import list_offsets
from ottla.client.core.admin.quorum import describe_quorum
from ottla.client.core.call import ANYONE, Call, CallTarget, Node, RetriableError
from ottla.client.core.cluster_view import NodeAddress, PartitionView, metadata_request
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError, AuthenticationFailed, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import UnsupportedVersion

Result = TypeVar("Result")
FAILURES: Final = (ApiError, CallTimedOut, UnsupportedVersion)
"""The errors that `call_once` raises."""
_PROBE_S: Final = 2.0
_CONTROLLER_S: Final = 3.0
_ANSWER_S: Final = 5.0


class Brokers(NamedTuple):
    """The ids of the brokers listed in the metadata, which doesn't include fenced brokers."""

    responding: frozenset[int]
    silent: frozenset[int]


async def call_once(cluster: Cluster, call: Call[Result], timeout_s: float = _ANSWER_S) -> Result:
    """Make a call without retrying. Raises ApiError, CallTimedOut or UnsupportedVersion.

    A timeout closes the connection. This keeps later calls from picking the unresponsive broker when any
    broker would do.
    """
    channel = None
    try:
        async with asyncio.timeout(timeout_s):
            channel = await cluster.channel(call.to)
        version = call.version_max and min(call.version_max, channel.connection.version_of(call.request))
        return call.read(await cluster.send(channel, call.request, version, timeout_s))
    except (Disconnected, TimeoutError) as error:
        message = f"The broker did not respond. Call: {call.name}"
        raise (CallTimedOut(message) if channel is None else unanswered(call.name, message)) from error
    except RetriableError as error:
        raise ApiError(error.code, error.message) from None


def with_extensions(call: Call[Result], request: Message) -> Call[tuple[Result, Any]]:
    """Return `call` with a request that asks for Ottla's tagged fields. Its result includes the response."""
    return Call(call.name, call.to, request, lambda response: (call.read(response), response))


async def call_or_none(cluster: Cluster, call: Call[Result], timeout_s: float = _ANSWER_S) -> Result | None:
    """Make an optional call, returning None if the broker rejects it or doesn't respond."""
    try:
        return await call_once(cluster, call, timeout_s)
    except FAILURES:
        return None


async def call_each(cluster: Cluster, calls: Iterable[Call[Result]]) -> list[Result | None]:
    """Make optional calls in parallel, and return their results in order."""

    async def result_of(call: Call[Result]) -> Result | None:
        return await call_or_none(cluster, call)

    return await asyncio.gather(*map(result_of, calls))


async def validate(cluster: Cluster, call: Call[Any]) -> None:
    """Ask the cluster to validate a request without executing it. Raises ApiError."""
    request: Any = call.request
    request.validate_only = True
    await cluster.call(call)
    request.validate_only = False


async def probe_brokers(cluster: Cluster) -> Brokers:
    """Find out which brokers respond, and update the nodes in the cached metadata.

    Raises CallTimedOut if no broker responds.
    """
    # Probe the bootstrap connection as well, because it may also lead to an unresponsive broker.
    probed, _ = await asyncio.gather(
        _probe(cluster, list(cluster.view.nodes.values())), _responds(cluster, ANYONE)
    )
    if not any(probed.values()):
        probed = {}

    await cluster.refresh([])
    probed |= await _probe(cluster, [node for node in cluster.view.nodes.values() if node.id not in probed])
    responding = frozenset(node for node in cluster.view.nodes if probed.get(node))
    return Brokers(responding, frozenset(cluster.view.nodes.keys() - responding))


async def _probe(cluster: Cluster, nodes: Sequence[NodeAddress]) -> dict[int, bool]:
    answers = await asyncio.gather(*(_responds(cluster, Node(node.id)) for node in nodes))
    for node, responds in zip(nodes, answers, strict=True):
        if not responds:
            cluster.disconnect_from(node)
    return {node.id: responds for node, responds in zip(nodes, answers, strict=True)}


async def _responds(cluster: Cluster, target: CallTarget) -> bool:
    try:
        return await call_once(
            cluster, Call("metadata", target, metadata_request([]), lambda _: True), _PROBE_S
        )
    except CallTimedOut:
        return False
    except AuthenticationFailed:
        if target is ANYONE:
            raise
        return False  # for example, this one broker's certificate has expired


async def broker_with_controller(cluster: Cluster, brokers: Sequence[int]) -> NodeAddress | None:
    """Return the first of these brokers that can reach an active controller, or None."""

    async def reaches_controller(broker: int) -> bool:
        try:
            await call_once(cluster, replace(describe_quorum(), to=Node(broker)), _CONTROLLER_S)
        except FAILURES as error:
            # A rejection proves that the request reached the controller.
            return isinstance(error, ApiError) and not error.code.retriable
        return True

    results = await asyncio.gather(*map(reaches_controller, brokers))
    return next((cluster.view.nodes.get(broker) for broker in compress(brokers, results)), None)


def may_have_leader(partition: PartitionView) -> bool:
    """Return whether any in-sync replica is online.

    A broker omits a leader from its metadata as soon as it loses its own connection to that leader. So if the
    metadata shows no leader, we can only be sure that the controller agrees when no replica could take over.
    """
    return not set(partition.isr) <= set(partition.offline)


async def fetch_leader_offsets(
    cluster: Cluster,
    brokers: Brokers,
    partitions: Iterable[TopicPartition],
    timestamp: int,
    *,
    read_committed: bool = False,
) -> dict[TopicPartition, int]:
    """Look up offsets, sending one request to each leader in the cached metadata.

    Partitions whose leader doesn't return an offset are omitted.
    """
    led: dict[int, dict[TopicPartition, int]] = {}
    for partition in partitions:
        if (leader := cluster.view.leader(partition)) in brokers.responding:
            led.setdefault(leader, {})[partition] = timestamp

    async def fetch_from_leader(
        leader: int, wanted: Mapping[TopicPartition, int]
    ) -> dict[TopicPartition, int]:
        results = (
            await call_or_none(cluster, list_offsets(leader, wanted, read_committed=read_committed)) or {}
        )
        return {name: result.offset for name, result in results.items() if result.error is ErrorCode.NONE}

    answers = await asyncio.gather(*(fetch_from_leader(*entry) for entry in led.items()))
    return {name: offset for answer in answers for name, offset in answer.items()}
