"""Makes a new client's first connection, or explains why it can't be made."""

import asyncio

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.primitives import UnsupportedVersion

_PAUSE_S = 0.1


async def connect(cluster: Cluster) -> None:
    """Wait until a broker can be reached at its advertised address.

    Raises ConnectionFailed after `socket_connection_setup_timeout_ms`, with the reason and advice.
    """
    within_ms = cluster.settings.socket_connection_setup_timeout_ms
    try:
        async with asyncio.timeout(within_ms / 1000):
            while True:
                if await _is_connected(cluster):
                    return
                await asyncio.sleep(_PAUSE_S)
    except BaseException as error:
        await cluster.disconnect()
        if not isinstance(error, TimeoutError | UnsupportedVersion):
            raise

        from ottla.client.diagnostics.diagnosis import (
            explain,  # imported lazily: it is rarely needed and slow to import
        )

        reason = await explain(cluster.settings)
        within = "" if isinstance(error, UnsupportedVersion) else f" within {within_ms / 1000:g} s"
        text = f"No connection to {cluster.address}{within}. {reason}"
        raise ApiError(ErrorCode.NETWORK_EXCEPTION, text) from None


async def _is_connected(cluster: Cluster) -> bool:
    """Return whether a broker is reachable at its advertised address.

    Reaching a bootstrap server is not enough.
    """
    try:
        view = await cluster.refresh([])
        await cluster.open_first(view.nodes.values())
    except (CallTimedOut, Disconnected):  # `default_api_timeout_ms` may expire before the setup timeout
        return False
    return True
