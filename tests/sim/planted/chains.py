"""Bugs that show when a member of a chain continues the work of a failed one."""

from collections.abc import Sequence
from typing import Any

from ottla.client.consuming import group_offsets
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.protocol.ids import TopicPartition
from ottla.server.core.groups.offsets.commit import CommitOffsets
from ottla.sim.invariants import Invariant
from ottla.sim.worlds import CLUSTER_CHAIN, NODE_CHAIN
from tests.sim.planted.planting import Plant, PlantedBug, instead


def _removed_members_can_commit() -> Plant:
    return instead(CommitOffsets, "_check", lambda self, group: None)


def _members_start_at_unstable_offsets() -> Plant:
    def fetch_unstable(group: str, partitions: Sequence[TopicPartition], **_: Any) -> Any:
        return fetch_offsets(group, partitions)

    return instead(group_offsets, "fetch_offsets", fetch_unstable)


BUGS = (
    PlantedBug(
        "removed members of a chain can commit",
        [Invariant.EXACTLY_ONCE],
        15,
        _removed_members_can_commit,
        NODE_CHAIN,
    ),
    PlantedBug(
        "members of a chain start at unstable offsets",
        [Invariant.EXACTLY_ONCE],
        11,
        _members_start_at_unstable_offsets,
        CLUSTER_CHAIN,
    ),
)
