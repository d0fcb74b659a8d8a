"""Levels of the feature `transaction.version` (KIP-890), with Kafka's names."""

from typing import Final

TV_UNKNOWN: Final = -1
"""The level of data batches, and of markers that a follower replicates."""
TV_0: Final = 0
"""A producer keeps its epoch from one transaction to the next, and adds partitions itself."""
TV_2: Final = 2
"""Each transaction has a producer epoch of its own, and brokers add its partitions."""
