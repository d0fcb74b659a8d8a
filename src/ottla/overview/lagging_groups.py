"""Finds the groups that would miss records if they were deleted, and moves the idle ones past them."""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from ottla.client.administering.groups import alter_offsets
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.admin.groups import GroupType
from ottla.client.core.offset_gaps import skip_to
from ottla.overview.groups import GroupProgress, fetch_groups
from ottla.overview.phrases import join_truncated
from ottla.overview.text import Text
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError
from ottla.protocol.ids import TopicPartition


class LaggingGroups(NamedTuple):
    """The groups that haven't reached the offsets in `ends`, before which records will be deleted."""

    ends: Mapping[TopicPartition, int]
    idle: list[str]
    running: list[str]
    share_groups: list[str]
    """Idle or running. The brokers move these groups, so they don't stop."""
    gap: Text | None
    """Why the lists may be incomplete."""

    @classmethod
    async def find(cls, cluster: Cluster, ends: Mapping[TopicPartition, int]) -> "LaggingGroups":
        state = await fetch_groups(cluster, None)
        shares = [group for group in state.groups if group.listing.type is GroupType.SHARE]
        consumers = [group for group in state.groups if group.listing.type is not GroupType.SHARE]

        lagging = [group for group in consumers if _lags(group, ends)]
        idle = [group.listing.id for group in lagging if group.members == ()]
        running = [group.listing.id for group in lagging if group.members != ()]
        unfinished = [group.listing.id for group in shares if _has_unfinished_jobs(group, ends)]
        return cls(ends, idle, running, unfinished, state.gap)

    def effects(self) -> Iterator[Text]:
        if self.idle:
            yield Text(
                "These idle groups skip the deleted records: {groups}.", groups=join_truncated(self.idle)
            )

    def warnings(self) -> Iterator[Text]:
        if self.running:
            yield Text(
                "These running groups stop if they haven't read all records by then: {groups}.",
                groups=join_truncated(self.running),
            )
        if self.share_groups:
            yield Text(
                "These share groups lose the jobs that they haven't finished by then: {groups}.",
                groups=join_truncated(self.share_groups),
            )
        if self.gap is not None:
            yield self.gap

    async def move_idle(self, cluster: Cluster) -> None:
        """Move the idle groups to `ends`. If any can't be moved, raise ApiError after trying them all."""
        errors = {}
        for group in self.idle:
            try:
                commits = await cluster.call(fetch_offsets(group, list(self.ends)))
                offsets = {
                    partition: skip_to(self.ends[partition], commit)
                    for partition, commit in commits.items()
                    if commit.offset < self.ends[partition]
                }
                await alter_offsets(cluster, group, offsets)
            except KafkaError as error:
                errors[group] = error

        if errors:
            text = Text(
                "The records were deleted, but these groups could not be moved past them: {groups}. {error}",
                groups=join_truncated(errors),
                error=str(next(iter(errors.values()))),
            )
            raise ApiError(ErrorCode.INVALID_REQUEST, text)


def _lags(group: GroupProgress, ends: Mapping[TopicPartition, int]) -> bool:
    return any(
        progress.committed is not None and progress.committed < ends.get(partition, 0)
        for partition, progress in group.partitions.items()
    )


def _has_unfinished_jobs(group: GroupProgress, ends: Mapping[TopicPartition, int]) -> bool:
    return any(
        progress.first < ends.get(partition, 0) and progress.lag != 0
        for partition, progress in group.partitions.items()
    )
