"""Commits unchanged offsets again, so that they do not expire.

When a group has no member, as during a deploy, brokers delete each offset whose last commit is older than
`offsets.retention.minutes`. A partition that was quiet for so long would be read again from its start.
Automatic commits include all partitions. Transactions and manual commits include only those with records.
"""

import asyncio
import logging
from collections.abc import Sequence
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.consuming.fetch_sender import FetchSender
from ottla.client.consuming.membership import Membership
from ottla.client.consuming.record_queue import Positions
from ottla.client.core.admin.committed_offsets import commit_offsets, fetch_offsets
from ottla.client.core.call import raise_error
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition

RENEWAL_INTERVAL_S: Final = 30
"""Half of the shortest `offsets.retention.minutes`."""
_TIMEOUT_S: Final = 5
"""The longest time for which a renewal delays a commit of the application."""
_log = logging.getLogger("ottla.client")


class ManualCommitRenewal:
    """Renews the offsets of a consumer that calls `commit` itself, such as that of a sink.

    Only the application knows which records it has handled. So this repeats what the group has stored.
    """

    def __init__(self, cluster: Cluster, membership: Membership, fetch_sender: FetchSender) -> None:
        self._cluster = cluster
        self._membership = membership
        self._fetch_sender = fetch_sender
        self._previous: Positions = {}

    async def run(self) -> None:
        """Renew the offsets of quiet partitions until cancelled."""
        while True:
            await asyncio.sleep(RENEWAL_INTERVAL_S / 2)  # it takes two rounds to find a partition quiet
            try:
                if partitions := self._quiet_partitions():
                    async with asyncio.timeout(_TIMEOUT_S), self._membership.committing:
                        await self._renew(partitions)
            except (KafkaError, TimeoutError) as error:
                _log.info("The offsets of quiet partitions were not renewed. Trying again later: %r", error)
            self._previous = self._fetch_sender.stream.queue.returned()

    def _quiet_partitions(self) -> list[TopicPartition]:
        """Return the partitions to renew now: those whose position is that of the previous round."""
        membership = self._membership
        if membership.commits_in_transactions or membership.obstacle:
            return []
        positions = self._fetch_sender.without_deleted(self._fetch_sender.stream.queue.returned())
        return [partition for partition in positions if positions[partition] == self._previous.get(partition)]

    async def _renew(self, partitions: Sequence[TopicPartition]) -> None:
        # With the generation from before the fetch, the coordinator refuses partitions that have moved since.
        group_id, generation, member_id, instance_id = self._membership.identity
        topic_ids = self._fetch_sender.topic_ids(partitions)
        stored = await self._cluster.call(fetch_offsets(group_id, partitions, require_stable=True))
        offsets = {
            partition: stored[partition] for partition in self._quiet_partitions() if partition in stored
        }
        if offsets:
            call = commit_offsets(
                group_id,
                offsets,
                generation=generation,
                member_id=member_id,
                instance_id=instance_id,
                topic_ids=topic_ids,
            )
            for code in (await self._cluster.call(call)).values():
                raise_error(code)
