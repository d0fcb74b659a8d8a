"""Makes a broker step down while its disk hangs. Its heartbeats would otherwise keep it the leader.

The broker asks to be fenced when all of the following are true:

1. Acknowledgements have been waiting on an fsync for `broker.session.timeout.ms`, and no log has completed an
   fsync in that time.
2. In at least one affected partition, the followers are ahead of the leader. This proves that their disks
   work, so a cluster whose disks all hang keeps its leaders.
3. The broker's session is valid, which means that a controller is available to elect new leaders.
"""

import asyncio
import logging

from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.partitions.partitions import Partitions
from ottla.server.runtime.peers.broker_lifecycle import BrokerLifecycle

_log = logging.getLogger("kafka.server.BrokerLifecycleManager")
_CHECK_INTERVAL_MS = 1_000


async def step_down_while_disk_hangs(partitions: Partitions, lifecycle: BrokerLifecycle) -> None:
    """Check the disk once a second, until the task is cancelled."""
    while True:
        await asyncio.sleep(_CHECK_INTERVAL_MS / 1000)

        waiting = [
            partition
            for topic_partition in partitions.fsyncs.awaited
            if (partition := partitions.find(*topic_partition)) is not None
            if partition.leader is not None and partition.log.must_flush
        ]
        checks = partitions.fsyncs.check([partition.topic_partition for partition in waiting])
        if checks * _CHECK_INTERVAL_MS < lifecycle.session_timeout_ms or lifecycle.may_be_fenced:
            continue

        now = partitions.now()
        for partition in waiting:
            if partition.leader is not None and partition.leader.followers_are_ahead(
                partition.log.recovery_point, now
            ):
                await _step_down(partition, lifecycle)
                break


async def _step_down(partition: Partition, lifecycle: BrokerLifecycle) -> None:
    """Keep the broker fenced until the partition's fsync has finished."""
    log = partition.log
    directory = log.directory
    _log.error(
        "The disk is hanging: no fsync has completed for %d ms, and the followers already have the records "
        "that are waiting in %s. Asking to be fenced, so that other brokers can take over.",
        lifecycle.session_timeout_ms,
        directory,
    )
    lifecycle.set_disk_hanging(is_hanging=True)

    has_ended = asyncio.Event()
    # The log reports any failure itself. Deleting the log fails the flush immediately even though the disk is
    # still hanging, so wait for the running fsync as well.
    log.sync_later(lambda _: log.after_running_sync(has_ended.set))
    await has_ended.wait()

    _log.warning("The fsync in %s finished. Asking to be unfenced.", directory)
    lifecycle.set_disk_hanging(is_hanging=False)
