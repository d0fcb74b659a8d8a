"""Performs the I/O for tiered storage. A node only imports this package if it has an object store.

Start reading at `RemoteLogManager`, which runs a `TieredPartition` for each tiered replica. These share one
`Tier`, in which `Objects` uploads and deletes remote segments, `Downloads` caches them for readers, and
`MetadataTopic` tracks them in `__remote_log_metadata`.

In this package, a *copy* is a remote segment, and a partition's *history* is the remote part of its log.
"""
