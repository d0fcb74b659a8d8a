"""Errors of backups and restores. Each message is written for the operator."""

from ottla.protocol.errors import KafkaError


class BackupError(KafkaError):
    """A backup or a restore can't continue."""


class DamagedObject(BackupError):
    """An object of the backup is missing, or is not what the backup has written."""


class ClusterReplaced(BackupError):
    """The backup was handed over to a cluster that was restored from it."""


class IncompleteBackup(BackupError):
    """The current restore point of a restored cluster lacks something that the old stores may have."""


class ConcurrentWriter(BackupError):
    """Another process has written the next manifest first."""


class UnstableCluster(BackupError):
    """The cluster allows no restore point now, for example during a change of leaders. Try again."""
