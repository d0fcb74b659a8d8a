"""Members of share groups, and the partitions that they read (KIP-932)."""
