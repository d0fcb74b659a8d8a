"""Takes a log directory offline when its disk fails (`ReplicaManager.handleLogDirFailure`).

The node stops if every log directory has failed, or if the directory that holds the metadata log has failed.
A failed operation is never retried, because the kernel may drop the dirty pages after a failed fsync, and a
second fsync would then report success.
"""

import logging
from collections.abc import Callable

from ottla.protocol.uuid import ZERO, Uuid, format_uuid
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.partitions.log_directories import LogDirectories
from ottla.server.runtime.partitions.log_directory import LogDirectory
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.partitions.partitions import Partitions

_log = logging.getLogger("kafka.server.ReplicaManager")


class StorageFailures:
    """Handles the first failure of each log directory."""

    def __init__(
        self,
        partitions: Partitions,
        directories: LogDirectories,
        metadata_directory: str,
        halt: Callable[[str], None],
        report: Callable[[Uuid], None],
        now: Callable[[], Now],
        stop_fetching: Callable[[Partition], None],
    ) -> None:
        self._partitions = partitions
        self._directories = directories
        self._metadata_directory = metadata_directory
        self._halt = halt
        self._now = now
        self._report = report
        self._stop_fetching = stop_fetching

    def offline_ids(self) -> list[Uuid]:
        """Return the ids of the failed directories, to be reported to the controller."""
        offline = [directory.directory_id for directory in self._directories.all() if directory.offline]
        return [directory_id for directory_id in offline if directory_id != ZERO]

    def on_partition_failed(self, partition: Partition, operation: str, error: OSError) -> None:
        """Take a partition's directory offline, because `operation` failed on its files."""
        directory = self._directories.directory_of(partition.topic_partition)
        if directory is not None:
            self.failed(directory, f"Error while {operation} {partition.topic_partition}", error)

    def failed(self, directory: LogDirectory, what: str, error: OSError) -> None:
        """Take the directory offline, because the operation described by `what` has failed."""
        if directory.offline:
            return

        path = directory.path
        directory.offline = True
        _log.error("%s in dir %s: %s", what, path, error.strerror or error)
        _log.warning(
            "Stopping serving replicas in dir %s with uuid %s because the log directory has failed.",
            path,
            format_uuid(directory.directory_id),
        )

        for partition in list(self._partitions):
            if partition.topic_partition in directory:
                partition.take_offline(self._now())
                self._stop_fetching(partition)  # or its leader would consider it caught up

        if path == self._metadata_directory:
            self._halt(f"Shutdown broker because the metadata log dir {path} has failed")
        elif all(log_directory.offline for log_directory in self._directories.all()):
            paths = ", ".join(log_directory.path for log_directory in self._directories.all())
            self._halt(f"Shutdown broker because all log dirs in {paths} have failed")
        else:
            self._report(directory.directory_id)
