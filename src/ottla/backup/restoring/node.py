"""Describes a node in the new cluster, and where a restore keeps its working files."""

from typing import Final, NamedTuple

from ottla.host.ports import Disk, ObjectStore
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.node.storage.formatter import FormatOptions

STAGING: Final = "restore"
"""The subdirectory in each log directory that holds the staged logs."""
RETIRED_STAGING: Final = f"restore-0.{32 * '0'}-delete"
"""The staging directory's name after a promotion. Both Ottla and Apache Kafka delete such directories once
the broker has started."""


class NodeToRestore(NamedTuple):
    """A node's configuration and disk."""

    config: NodeConfig
    disk: Disk
    quorum: FormatOptions = FormatOptions(cluster_id="")
    """The `kafka-storage format` options that describe a dynamic quorum."""
    object_store: ObjectStore | None = None
    """Overrides the tiered storage that is set in `config`, as in a node's `Platform`."""

    @property
    def directories(self) -> list[str]:
        return sorted({*self.config.log_dirs, self.config.metadata_log_dir})

    @property
    def state_directory(self) -> str:
        """The directory that contains the checkpoint and the held restore points."""
        retired = f"{self.config.metadata_log_dir}/{RETIRED_STAGING}"
        return retired if self.disk.exists(retired) else f"{self.config.metadata_log_dir}/{STAGING}"

    def log_dir(self, index: int) -> str:
        return self.config.log_dirs[index % len(self.config.log_dirs)]


def list_directory(disk: Disk, directory: str) -> list[str]:
    """List a directory, treating a missing one as empty."""
    return disk.list(directory) if disk.exists(directory) else []


def remove(disk: Disk, path: str) -> None:
    (disk.remove_tree if disk.is_dir(path) else disk.remove)(path)
