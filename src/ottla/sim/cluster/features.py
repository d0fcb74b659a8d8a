"""Enables features that a new cluster does not have."""

import asyncio
from typing import Final

from ottla.client.cluster import Cluster
from ottla.client.core.admin.features import Direction, update_features

_PAUSE_S: Final = 0.2


async def enable_feature(cluster: Cluster, name: str, level: int = 1) -> None:
    """Upgrade a feature. This is refused until all controllers have registered."""
    call = update_features({name: level}, Direction.UPGRADE, validate_only=False)
    while True:
        refusals = await cluster.call(call)
        if refusals[name] is None:
            return
        await asyncio.sleep(_PAUSE_S)
