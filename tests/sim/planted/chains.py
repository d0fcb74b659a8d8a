"""Planted bugs that appear when a chain member takes over from a failed one."""

import asyncio
from collections.abc import Sequence
from contextvars import Context
from functools import partial
from itertools import count
from typing import Any, cast

from ottla.client.consuming import group_offsets
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.producing.transaction_methods import TransactionMethods
from ottla.protocol.ids import TopicPartition
from ottla.server.core.groups.offsets.commit import CommitOffsets
from ottla.sim import loop
from ottla.sim.invariants import Invariant
from ottla.sim.loop import SimLoop
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.scenarios.worlds import CLUSTER_CHAIN, NODE_CHAIN

_FROZEN_S = 3.5
"""Longer than the session of a member, and shorter than its transaction."""


def _removed_members_can_commit() -> Plant:
    return instead(CommitOffsets, "_check", lambda self, group: None)


def _members_start_at_unstable_offsets() -> Plant:
    def fetch_unstable(group: str, partitions: Sequence[TopicPartition], **_: Any) -> Any:
        return fetch_offsets(group, partitions)

    return instead(group_offsets, "fetch_offsets", fetch_unstable)


def _frozen_before(method: str) -> Plant:
    """A scenario in which some members lose their partitions just before they call this method."""
    original = getattr(TransactionMethods, method)
    numbers = count(1)

    async def freeze_and_call(*arguments: Any) -> None:
        if next(numbers) in range(5, 50, 5):
            running, host = cast("SimLoop", asyncio.get_running_loop()), loop._host.get()
            running.freeze(host)
            running.call_later(_FROZEN_S, running.thaw, host, context=Context())
            await asyncio.sleep(0)
        await original(*arguments)

    return instead(TransactionMethods, method, freeze_and_call)


BUGS = (
    PlantedBug(
        "removed members of a chain can commit",
        [Invariant.EXACTLY_ONCE],
        _removed_members_can_commit,
        NODE_CHAIN,
        partial(_frozen_before, "send_offsets"),
    ),
    PlantedBug(
        "members of a chain start at unstable offsets",
        [Invariant.EXACTLY_ONCE],
        _members_start_at_unstable_offsets,
        CLUSTER_CHAIN,
        partial(_frozen_before, "commit_transaction"),
    ),
)
