"""The nodes and partitions of a cluster, and their problems."""
