"""Loads the batches that staged logs need for a restore point, reading them once for all nodes."""

from collections.abc import Iterable, Sequence
from contextlib import aclosing, suppress
from typing import Final

from ottla.backup.errors import DamagedObject
from ottla.backup.progress import ProgressCallback
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.batches import Reading, restored_batches
from ottla.backup.restoring.checkpoint import StagedLog, Target
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.staged_logs import StagedLogs

_BYTES_PER_CHECKPOINT: Final = 1024**3


async def fill(
    repository: Repository, cluster: NewCluster, stages: Sequence[StagedLogs], progress: ProgressCallback
) -> None:
    """Fill open stages up to the cluster's restore point. Raises KafkaError or OSError."""
    logs: list[StagedLog] = []
    for stage in stages:
        stage.check_active_segments()
        planned = await plan(repository, cluster, stage)
        stage.begin(repository.cluster_id, cluster, planned)
        logs += planned

    if repository.on_damage:
        for log in logs:  # mark the logs so that later restores don't trust them
            log.damage = f"The log of {log.partition} was restored with --skip-damage."

    unsaved_bytes = 0
    reading = plan_reading(cluster.manifest, logs)
    async with aclosing(restored_batches(repository, cluster.manifest, reading, progress)) as runs:
        async for number, partition, run in runs:
            if unsaved_bytes >= _BYTES_PER_CHECKPOINT:
                unsaved_bytes = 0
                for stage in stages:
                    await stage.advance(number - 1)
            for stage in stages:
                stage.append(cluster, partition, run)
            unsaved_bytes += len(run)

    for stage in stages:
        await stage.complete(cluster)


async def plan(repository: Repository, cluster: NewCluster, stage: StagedLogs) -> list[StagedLog]:
    """Return the logs that a node needs for the cluster's restore point, without changing anything."""
    point = cluster.manifest
    target = stage.checkpoint.target
    is_same_series = (
        target is not None
        and target.series == point.series
        and target.number <= point.number
        and await is_stored(repository, target)
    )

    copies = cluster.copies_of(stage.node.config.node_id)
    by_id = {point.id_of(partition): copy for partition, copy in copies.items()}
    return stage.checkpoint.plan(by_id, is_same_series=is_same_series)


async def is_stored(repository: Repository, target: Target) -> bool:
    """Return whether a restore point is still in the store, so that its manifest numbers are valid."""
    with suppress(DamagedObject):
        return Target.of(await repository.manifest(target.series, target.number)) == target
    return False


def plan_reading(point: Manifest, logs: Iterable[StagedLog]) -> Reading:
    """Return the part of a series that contains the batches that `logs` are missing."""
    starts: dict[int, int] = {}
    firsts: dict[str, int] = {}
    for log in logs:
        if log.needed_from < log.copy.end_offset:
            starts[log.copy.id] = min(log.needed_from, starts.get(log.copy.id, log.needed_from))
            firsts[log.partition.topic] = min(log.number, firsts.get(log.partition.topic, log.number))

    numbers = {number for topic, after in firsts.items() for number in point.steps_of([topic], after)}
    return Reading(sorted(numbers), starts, applies_point=False)
