"""Updates leaders and ISRs when a broker joins or leaves (`generateLeaderAndIsrUpdates`)."""

from collections.abc import Callable, Iterable
from itertools import groupby
from operator import attrgetter

from ottla.protocol.uuid import UNASSIGNED_DIRECTORY, Uuid
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.controller.leadership.partition_change import Election, PartitionChangeBuilder
from ottla.server.core.controller.leadership.partition_search import PartitionKey
from ottla.server.core.controller.leadership.reassignment import without
from ottla.server.core.controller.topic_configs import effective_min_isr, unclean_election_enabled
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.partitions import MIGRATING, NO_LEADER, PartitionRegistration
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.metadata.topics import Topic


def partition_change_builder(
    context: ControllerContext, topic: Topic, partition_id: int
) -> PartitionChangeBuilder:
    """Return a change builder for a partition."""
    return _change_of(context, topic, partition_id, context.image.brokers.is_active, _min_isr(context, topic))


def _min_isr(context: ControllerContext, topic: Topic) -> int | None:
    return effective_min_isr(context, topic) if context.image.features.elr_enabled else None


def _change_of(
    context: ControllerContext,
    topic: Topic,
    partition_id: int,
    is_active: Callable[[int], bool],
    min_isr: int | None,
) -> PartitionChangeBuilder:
    image = context.image
    partition = topic.partitions[partition_id]

    def acceptable(broker_id: int) -> bool:
        # Like `is_eligible`, but allows for brokers whose state is changing in this same step.
        return is_active(broker_id) and image.brokers.has_online_replica(broker_id, partition)

    return PartitionChangeBuilder(
        partition,
        topic.id,
        partition_id,
        acceptable=acceptable,
        level=context.level,
        min_isr=min_isr,
        default_directory=lambda broker_id: default_directory(context, broker_id),
    )


def default_directory(context: ControllerContext, broker_id: int) -> Uuid:
    """Return the directory for a new replica, or UNASSIGNED if the broker has several to choose from."""
    broker = context.image.brokers.get(broker_id)
    if context.level < metadata_version.DIRECTORY_ASSIGNMENT:
        return MIGRATING
    if broker is None or len(broker.directories) > 1:
        return UNASSIGNED_DIRECTORY
    return broker.directories[0] if broker.directories else MIGRATING


def leader_and_isr_updates(
    context: ControllerContext,
    keys: Iterable[PartitionKey],
    *,
    remove: int = NO_LEADER,
    add: int = NO_LEADER,
    unclean_shutdown: int = NO_LEADER,
    has_new_disk: bool = False,
    limit: int | None = None,
) -> list[MetadataRecord]:
    """Return the partition changes needed when a broker leaves, joins or has shut down uncleanly.

    Only the partitions in `keys` are considered, and at most `limit` changes are returned. Because the image
    still reflects the broker's old state, a joining broker (`add`) is treated as active, and a broker that is
    leaving or has stopped is treated as inactive.

    Until a restored partition has its first leader, its replicas are identical and safely on disk. A replica
    therefore stays eligible unless its broker has a new disk (`has_new_disk`), and only an operator can elect
    a different replica.
    """
    removed = tuple(broker_id for broker_id in (remove, unclean_shutdown) if broker_id != NO_LEADER)

    def is_active(broker_id: int) -> bool:
        return broker_id not in removed and (broker_id == add or context.image.brokers.is_active(broker_id))

    records = []
    has_elr = context.image.features.elr_enabled
    for topic_id, topic_keys in groupby(keys, attrgetter("topic_id")):
        topic = context.image.topics.topics[topic_id]
        election = Election.UNCLEAN if unclean_election_enabled(context, topic.name) else Election.ONLINE
        min_isr = _min_isr(context, topic)

        for _, partition_id in topic_keys:
            partition = topic.partitions[partition_id]
            if removed and not has_new_disk and partition.awaits_first_leader:
                continue
            if unclean_shutdown == NO_LEADER and _stays_offline(
                partition, election, is_active, has_elr=has_elr
            ):
                continue

            change = _change_of(context, topic, partition_id, is_active, min_isr)
            change.election = Election.ONLINE if partition.awaits_first_leader else election
            if unclean_shutdown != NO_LEADER:
                change.unclean_shutdown = (unclean_shutdown,)
            change.isr = without(change.partition.isr, removed)

            record = change.build()
            if record is not None:
                records.append(record)
            if len(records) == limit:
                return records
    return records


def _stays_offline(
    partition: PartitionRegistration, election: Election, is_active: Callable[[int], bool], *, has_elr: bool
) -> bool:
    """Return True only if a partition is leaderless, and neither its leader nor its ISR can change.

    This is a shortcut: every failover pass visits these partitions again, and building an empty change for
    each partition would be slow.
    """
    if partition.leader != NO_LEADER or partition.is_reassigning:
        return False

    # Without eligible leader replicas, the last replica stays in the ISR.
    is_final = not partition.isr if has_elr else len(partition.isr) == 1 and not partition.elr
    candidates = (
        partition.replicas
        if election is Election.UNCLEAN
        else (*partition.isr, *partition.elr, *partition.last_known_elr)
    )
    return is_final and not any(map(is_active, candidates))
