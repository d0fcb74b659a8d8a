"""A node of the new cluster, and where a restore keeps its work."""

from typing import Final, NamedTuple

from ottla.host.ports import Disk, ObjectStore
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.node.storage.formatter import FormatOptions

STAGING: Final = "restore"
"""The subdirectory of each log directory that has the staged logs."""
RETIRED_STAGING: Final = f"restore-0.{32 * '0'}-delete"
"""Its name after a promotion. Ottla and Apache Kafka delete such a directory when the broker has started."""


class NodeToRestore(NamedTuple):
    """The configuration and the disk of a node."""

    config: NodeConfig
    disk: Disk
    quorum: FormatOptions = FormatOptions(cluster_id="")
    """The options of `kafka-storage format` that describe a dynamic quorum."""
    object_store: ObjectStore | None = None
    """Replaces the tiered storage that `config` names, as in a node's `Platform`."""

    @property
    def directories(self) -> list[str]:
        return sorted({*self.config.log_dirs, self.config.metadata_log_dir})

    @property
    def state_directory(self) -> str:
        """The directory with the checkpoint and the held restore points."""
        retired = f"{self.config.metadata_log_dir}/{RETIRED_STAGING}"
        return retired if self.disk.exists(retired) else f"{self.config.metadata_log_dir}/{STAGING}"

    def log_dir(self, index: int) -> str:
        return self.config.log_dirs[index % len(self.config.log_dirs)]


def names_in(disk: Disk, directory: str) -> list[str]:
    """Return the names in a directory that need not exist."""
    return disk.list(directory) if disk.exists(directory) else []


def remove(disk: Disk, path: str) -> None:
    (disk.remove_tree if disk.is_dir(path) else disk.remove)(path)
