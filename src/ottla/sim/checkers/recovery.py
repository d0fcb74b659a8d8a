"""Checks that log recovery is idempotent: running it a second time must not change the disk."""

from collections.abc import Generator
from typing import Any

from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.topics import METADATA_TOPIC
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.files.checkpoints import LOG_STARTS, RECOVERY_POINTS, read_offsets
from ottla.server.core.log.files.directory_names import parse_directory_name
from ottla.server.core.log.files.segment_files import DELETED
from ottla.server.core.log.loading.loading import open_log
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.raft.snapshot_recovery import InconsistentSnapshots
from ottla.server.node.configuration.settings import metadata_log_config
from ottla.server.runtime.quorum.metadata_log import MetadataLog
from ottla.sim.disk import SimDisk
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.machine import SimMachine
from ottla.sim.mount import Mount


def check_recovery(machine: SimMachine) -> None:
    """Recover a copy of a stopped node's disk twice, and compare the results. Raises Violation."""
    copy = machine.disk.copied()
    _recover_all(machine, copy)
    once = copy.contents("/")
    _recover_all(machine, copy)
    twice = copy.contents("/")

    for path in sorted(once.keys() | twice.keys()):
        if once.get(path) != twice.get(path) and not path.endswith(DELETED):
            raise Violation(Invariant.IDEMPOTENT_RECOVERY, f"a second recovery changes {path}")


def _recover_all(machine: SimMachine, disk: SimDisk) -> None:
    mount = Mount(disk)
    for directory in machine.config.log_dirs:
        starts = read_offsets(mount, f"{directory}/{LOG_STARTS}")
        points = read_offsets(mount, f"{directory}/{RECOVERY_POINTS}")
        for name in mount.list(directory):
            parsed = parse_directory_name(name)
            if parsed is None or parsed.suffix:
                continue

            where = f"{directory}/{name}"
            partition = parsed.partition
            try:
                if partition.topic == METADATA_TOPIC:
                    _recover_metadata(machine, mount, where, partition)
                else:
                    begin = starts.get(partition, 0)
                    point = points.get(partition, 0)
                    _recover(machine, mount, where, partition, LogConfig(), begin, point)
            except (CorruptBatch, InconsistentSnapshots) as error:
                raise Violation(
                    Invariant.IDEMPOTENT_RECOVERY, f"{name} cannot be recovered: {error}"
                ) from error


def _recover_metadata(machine: SimMachine, mount: Mount, where: str, partition: TopicPartition) -> None:
    """Recover the metadata log and then its snapshots, in the same order as at startup."""
    log = _recover(machine, mount, where, partition, metadata_log_config(machine.config.values), 0, 0)
    MetadataLog(mount, where, log, machine.clock.now).recover()


def _recover(
    machine: SimMachine,
    mount: Mount,
    where: str,
    partition: TopicPartition,
    config: LogConfig,
    start: int,
    recovery_point: int,
) -> PartitionLog:
    return _loaded(
        open_log(
            mount,
            where,
            partition,
            config,
            entropy=machine.entropy,
            now=machine.clock.now(),
            clean=False,
            log_start_offset=start,
            recovery_point=recovery_point,
            has_gaps=partition.topic != METADATA_TOPIC,
        )
    )


def _loaded(loading: Generator[Any, None, PartitionLog]) -> PartitionLog:
    while True:
        try:
            next(loading)
        except StopIteration as done:
            log: PartitionLog = done.value
            return log
