"""How a client recognises a cluster that was restored from a backup.

Such a cluster has the topic ids of the lost cluster, and gives the offsets of lost records to new records. So
whatever was derived from offsets is valid only together with the cluster id.
"""

from ottla.protocol.errors import ApiError


class ClusterRestored(ApiError, codes="INCONSISTENT_CLUSTER_ID"):
    """The cluster was restored from a backup while the client ran, or a stored offset's cluster id differs.

    See [what to do](../operations/backup.md#state-outside-the-cluster).
    """
