"""Backup and restore errors. Their messages are meant to be shown to the operator."""

from ottla.protocol.errors import KafkaError


class BackupError(KafkaError):
    """A backup or a restore can't continue."""


class DamagedObject(BackupError):
    """A backup object is missing, or its content has changed since it was written."""


class ClusterReplaced(BackupError):
    """The backup was handed over to a cluster that was restored from it."""


class IncompleteBackup(BackupError):
    """A restored cluster's latest restore point is missing data that the old stores may still hold."""


class ConcurrentWriter(BackupError):
    """Another process wrote the next manifest before this one could."""


class UnstableCluster(BackupError):
    """A transient condition, such as a leader change, prevents a restore point. The caller can retry."""
