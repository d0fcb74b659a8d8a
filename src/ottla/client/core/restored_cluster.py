"""The error that a client raises when it detects a cluster that was restored from a backup.

A restored cluster keeps the lost cluster's topic ids, but reuses the offsets of lost records for new ones.
Anything derived from offsets is therefore only valid in combination with the cluster id.
"""

from ottla.protocol.errors import ApiError


class ClusterRestored(ApiError, codes="INCONSISTENT_CLUSTER_ID"):
    """The cluster was restored while the client was running, or a stored offset has another cluster's id.

    See [what to do](../operations/backup.md#state-outside-the-cluster) after restoring from a backup.
    """
