"""Keeps `__share_group_state` small by deleting the records before the oldest live snapshot."""

from typing import NamedTuple, Self

from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.shares.coordinator.context import SharesContext
from ottla.server.core.shares.coordinator.records import ShareRecord


class PruneLog(NamedTuple):
    """An effect that deletes the records before `offset`, which the state no longer depends on."""

    offset: int


class Prune(NamedTuple):
    """Periodically delete the records that are no longer needed."""

    last_offset: int = 0
    """The offset up to which the log was last pruned."""

    def decide(self, context: SharesContext) -> None:
        partitions = context.state.partitions.sorted_items()
        offset = min([state.snapshot_offset for _, state in partitions], default=context.state.next_offset)
        if offset > self.last_offset:
            context.effects.append(PruneLog(offset))
        context.set_timer(Prune, context.config.state_topic_prune_interval_ms, Prune(offset))


class SnapshotColdPartitions(NamedTuple):
    """Rewrite old snapshots periodically, so that the start of the log can be deleted."""

    def decide(self, context: SharesContext) -> None:
        interval_ms = context.config.cold_partition_snapshot_interval_ms
        now_ms = context.now.wall_ms
        partitions = context.state.partitions.sorted_items()
        # If nothing has changed since the last run, new snapshots wouldn't free up any records.
        if any(state.created_ms == state.written_ms for _, state in partitions):
            for key, state in partitions:
                if now_ms - state.written_ms >= interval_ms:
                    snapshot = state._replace(snapshot_epoch=state.snapshot_epoch + 1, written_ms=now_ms)
                    context.write_snapshot(key, snapshot)
        context.set_timer(SnapshotColdPartitions, interval_ms, self)


class DeleteStateOfTopics(NamedTuple):
    """Delete every group's state for topics that have been deleted."""

    topic_ids: frozenset[bytes]

    @classmethod
    def after(cls, delta: MetadataDelta) -> Self | None:
        """Return the event for the topics that `delta` deletes, or None if it doesn't delete any."""
        deleted = frozenset(topic.id for topic in delta.deleted_topics())
        return cls(deleted) if deleted else None

    def decide(self, context: SharesContext) -> None:
        for key, _ in context.state.partitions.sorted_items():
            if key.topic_id in self.topic_ids:
                context.write(ShareRecord(key, None))
