"""Publishes the backup's status to the cluster, for `ottla status`, the console and its alert."""

import asyncio
import json
import logging
from math import inf
from typing import Final

from ottla.backup.repository.manifest import Manifest
from ottla.client import Producer
from ottla.client.administering.topics import capped_replication_factor, create_topic
from ottla.client.connecting.cluster import cluster_of
from ottla.client.runtime.ports import wall_ms
from ottla.overview.cluster.backup_status import STATUS_PARTITION, BackupStatus
from ottla.protocol.errors import KafkaError

_log = logging.getLogger("ottla.backup")
TIMEOUT_MS: Final = 4_000
_FOLLOWING_AGE_MAX_MS: Final = 5 * 60_000
_NIGHTLY_AGE_MAX_MS: Final = 26 * 3_600_000
_HEALTHY_AGE_MAX_S: Final = 60
_REPLICAS: Final = 3


class StatusReporter:
    """Writes to the status topic. Failures are logged once and don't stop the backup."""

    def __init__(self, producer: Producer, *, follows: bool) -> None:
        """`producer` should be configured to time out after `TIMEOUT_MS`."""
        self._producer = producer
        self._age_max_ms = _FOLLOWING_AGE_MAX_MS if follows else _NIGHTLY_AGE_MAX_MS
        self._is_failing = False
        self._reported_s = -inf
        """The monotonic time of the last report."""
        self._omissions: list[str] = []

    async def problem(self) -> str | None:
        """Return the reason why the backup should fail its container health check, or None."""
        if asyncio.get_running_loop().time() - self._reported_s > _HEALTHY_AGE_MAX_S:
            return "The backup has not created a restore point in the last minute."
        return next(iter(self._omissions), None)

    async def report(self, manifest: Manifest) -> None:
        self._reported_s = asyncio.get_running_loop().time()
        self._omissions = manifest.restore_point.omissions
        await self._send(BackupStatus(manifest.confirmed_ms, self._age_max_ms, len(self._omissions)))

    async def report_replacement(self) -> None:
        """Report that this cluster has been replaced by a restored one."""
        await self._send(BackupStatus(wall_ms(), self._age_max_ms, omissions=1, is_replaced=True))

    async def _send(self, status: BackupStatus) -> None:
        topic = STATUS_PARTITION.topic
        cluster = cluster_of(self._producer)
        try:
            async with asyncio.timeout(TIMEOUT_MS / 1000):
                view = await cluster.refresh([topic])
                if not view.partitions_of(topic):
                    replicas = await capped_replication_factor(cluster, topic, _REPLICAS)
                    await create_topic(
                        cluster, topic, 1, replicas, configs={"cleanup.policy": "compact"}, exist_ok=True
                    )

                # Timestamp the record with the status time rather than our own clock. If our clock were
                # ahead, brokers would reject the record, and the alert wouldn't fire.
                value = json.dumps(status._asdict())
                await self._producer.send(
                    topic, value, key="latest", partition=0, timestamp_ms=status.time_ms
                )
        except (KafkaError, TimeoutError) as error:
            if not self._is_failing:
                _log.warning(
                    "The restore point is valid, but monitoring won't show it, because the backup can't "
                    "create or write the topic %s. %s",
                    topic,
                    error,
                )
            self._is_failing = True
        else:
            self._is_failing = False
