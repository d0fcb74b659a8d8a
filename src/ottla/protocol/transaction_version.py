"""The levels of the `transaction.version` feature (KIP-890), named as in Kafka."""

from typing import Final

TV_UNKNOWN: Final = -1
"""The level used for data batches, and for markers that a follower replicates."""
TV_0: Final = 0
"""The producer keeps its epoch from one transaction to the next, and adds partitions to each transaction
itself."""
TV_2: Final = 2
"""Every transaction uses a new producer epoch, and the brokers add partitions to the transaction."""
