"""Periodically recommits unchanged offsets so that they don't expire.

When a group has no members, for example during a deployment, the brokers delete every offset that was last
committed more than `offsets.retention.minutes` ago. A partition that had been idle for that long would then
be read again from the beginning. Automatic commits avoid this by including every partition, but transactions
and manual commits include only the partitions that had records.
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
"""Half the minimum value of `offsets.retention.minutes`."""
_TIMEOUT_S: Final = 5
"""The maximum time that a renewal may delay one of the application's commits."""
_log = logging.getLogger("ottla.client")


class ManualCommitRenewal:
    """Renews the offsets of a consumer that commits manually, such as a sink's consumer.

    Only the application knows which records it has handled, so this recommits the offsets that the group
    already has.
    """

    def __init__(self, cluster: Cluster, membership: Membership, fetch_sender: FetchSender) -> None:
        self._cluster = cluster
        self._membership = membership
        self._fetch_sender = fetch_sender
        self._previous: Positions = {}

    async def run(self) -> None:
        """Renew the offsets of idle partitions until cancelled."""
        while True:
            await asyncio.sleep(RENEWAL_INTERVAL_S / 2)  # detecting an idle partition takes two rounds
            try:
                if partitions := self._quiet_partitions():
                    async with asyncio.timeout(_TIMEOUT_S), self._membership.committing:
                        await self._renew(partitions)
            except (KafkaError, TimeoutError) as error:
                _log.info("Could not renew the offsets of idle partitions. Will retry later: %r", error)
            self._previous = self._fetch_sender.stream.queue.returned()

    def _quiet_partitions(self) -> list[TopicPartition]:
        """Return the partitions to renew: those whose position hasn't moved since the previous round."""
        membership = self._membership
        if membership.commits_in_transactions or membership.obstacle:
            return []
        positions = self._fetch_sender.without_deleted(self._fetch_sender.stream.queue.returned())
        return [partition for partition in positions if positions[partition] == self._previous.get(partition)]

    async def _renew(self, partitions: Sequence[TopicPartition]) -> None:
        # Read the generation before fetching, so that the coordinator rejects the commit if the partitions
        # move in between.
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
