"""Reads metadata from an up-to-date broker.

A broker that is cut off from the controllers may serve stale metadata.
"""

import asyncio
from contextlib import suppress
from dataclasses import replace
from typing import Final, TypeVar

from ottla.client.connecting.attempt import CallTimedOut, unanswered
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.cluster import describe_cluster
from ottla.client.core.admin.quorum import describe_quorum
from ottla.client.core.call import Call, Node
from ottla.client.core.cluster_view import NodeAddress
from ottla.overview.brokers import call_once

Result = TypeVar("Result")
_APPLY_S: Final = 0.4
"""How long to give a broker to apply the records it has fetched. No API reports when it has finished."""
_ATTEMPTS: Final = 10


async def call_fresh(cluster: Cluster, call: Call[Result]) -> Result:
    """Call a broker that has all the metadata committed so far. Raises ApiError or CallTimedOut."""
    _, result = await _first_fresh_response(cluster, call)
    return result


async def find_fresh_broker(cluster: Cluster) -> NodeAddress:
    """Find a broker that has all the metadata committed so far. Raises ApiError or CallTimedOut."""
    broker, _ = await _first_fresh_response(cluster, describe_cluster())
    return broker


async def _first_fresh_response(cluster: Cluster, call: Call[Result]) -> tuple[NodeAddress, Result]:
    committed = (await cluster.call(describe_quorum())).high_watermark
    for _ in range(_ATTEMPTS):
        brokers = (await cluster.refresh([])).nodes
        quorum = await cluster.call(describe_quorum())
        await asyncio.sleep(_APPLY_S)
        for replica in (*quorum.voters, *quorum.observers):
            if (broker := brokers.get(replica.replica_id)) and replica.log_end_offset >= committed >= 0:
                with suppress(CallTimedOut):
                    return broker, await call_once(cluster, replace(call, to=Node(broker.id)))
    raise unanswered(call.name, f"No broker with current metadata responded. Call: {call.name}")
