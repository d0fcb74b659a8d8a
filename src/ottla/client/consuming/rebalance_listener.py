"""Callbacks for changes to a consumer's assignment."""

from collections.abc import Sequence

from ottla.protocol.ids import TopicPartition


class RebalanceListener:
    """Callbacks for changes to a consumer's assignment. Override the methods that you need.

    Callbacks run between records and may call `seek`, `position`, `pause` and `commit`. The consumer keeps
    sending heartbeats during a callback, for up to `max_poll_interval_ms`. If a callback raises an error, the
    rebalance continues and the next poll raises the error.

    Java: `ConsumerRebalanceListener`.

    Example:
        ```python
        class FromTheStart(RebalanceListener):
            async def on_partitions_assigned(self, partitions):
                for partition in partitions:
                    consumer.seek_to_beginning(partition)


        consumer.rebalance_listener = FromTheStart()
        ```
    """

    async def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
        """Called with newly assigned partitions, before the consumer returns their first record."""

    async def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> None:
        """Called before the group revokes these partitions, and on `close`. You can still commit here."""

    async def on_partitions_lost(self, partitions: Sequence[TopicPartition]) -> None:
        """Called after these partitions have been lost. Other consumers may already own them."""
