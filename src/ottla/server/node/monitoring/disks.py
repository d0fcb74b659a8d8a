"""Metrics for the log directories."""

from collections.abc import Iterable, Sequence
from contextlib import suppress

from ottla.host.ports import Disk
from ottla.metrics.prometheus import Family, gauge
from ottla.server.runtime.partitions.log_directory import LogDirectory


def space(disk: Disk, paths: Iterable[str]) -> list[Family]:
    """Return the total and free space on each directory's volume, where known. This may block."""
    totals = []
    usables = []
    for path in paths:
        with suppress(OSError):  # a failed directory is reported by `failures`
            total, usable = disk.usage(path)
            if total:
                totals.append(({"directory": path}, total))
                usables.append(({"directory": path}, usable))

    return [
        gauge("ottla_disk_total_bytes", "Size of the volume that holds a directory.", totals),
        gauge("ottla_disk_usable_bytes", "Free space on the volume that holds a directory.", usables),
    ]


def failures(directories: Sequence[LogDirectory]) -> list[Family]:
    offline = sum(directory.offline for directory in directories)
    shortened = sum(len(directory.shortened) for directory in directories)
    return [
        gauge("kafka_log_logmanager_offlinelogdirectorycount", "Failed log directories.", offline),
        gauge(
            "ottla_log_shortened_replicas", "Logs that were missing flushed records at startup.", shortened
        ),
        gauge(
            "ottla_log_damaged_transaction_indexes",
            "Transaction indexes that were damaged or lost at startup.",
            sum(directory.damaged_transaction_indexes for directory in directories),
        ),
    ]
