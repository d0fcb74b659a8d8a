"""Sends the same call, such as ListGroups, to every broker."""

import asyncio
from collections.abc import Callable
from typing import Final, TypeVar

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.call import Call

Result = TypeVar("Result")
_CHECK_INTERVAL_S: Final = 1.0


async def call_every_node(
    cluster: Cluster, create_call: Callable[[int], Call[Result]], timeout_ms: int | None = None
) -> list[Result]:
    """Call every known node, and return their results. Raises ApiError, CallTimedOut.

    If a node leaves the cluster in the meantime, all calls are restarted, because the remaining nodes take
    over its work.
    """
    while True:
        nodes = set(cluster.view.nodes)
        calls = asyncio.create_task(cluster.call_all(map(create_call, sorted(nodes)), timeout_ms))
        try:
            while nodes <= cluster.view.nodes.keys():
                await asyncio.wait([calls], timeout=_CHECK_INTERVAL_S)
                if calls.done():
                    return calls.result()
        finally:
            calls.cancel()
        await cluster.refresh([])
