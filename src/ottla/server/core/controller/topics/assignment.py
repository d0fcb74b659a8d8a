"""Creates partitions, with replicas that are either placed automatically or assigned manually."""

from collections.abc import Iterable, Sequence
from functools import cache, partial

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.controller.leadership.leadership import default_directory
from ottla.server.core.controller.topics.placement import place_replicas, usable_brokers
from ottla.server.core.metadata.partitions import LeaderRecoveryState, PartitionRegistration


def placed_partitions(
    context: ControllerContext, partitions: int, replication_factor: int
) -> list[PartitionRegistration]:
    """Return new partitions, with replicas placed by the controller."""
    placements = place_replicas(
        usable_brokers(context.image.brokers), partitions, replication_factor, context.entropy
    )
    placed = cache(partial(_new_partition, context))  # many partitions share the same replica list
    return [placed(replicas) for replicas in placements]


def manual_partition(
    context: ControllerContext, replicas: Sequence[int], partition_id: int, replication_factor: int | None
) -> PartitionRegistration:
    """Return a new partition with manually assigned replicas. Raises ApiError if they are invalid."""
    check_manual_assignment(context, replicas, replication_factor)
    isr = _active_replicas(context, replicas)
    if not isr:
        raise ApiError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "All brokers specified in the manual partition assignment for "
            f"partition {partition_id} are fenced or in controlled shutdown.",
        )
    return _partition(context, replicas, isr)


def check_manual_assignment(
    context: ControllerContext, replicas: Sequence[int], replication_factor: int | None
) -> None:
    """Raise ApiError unless `replicas` lists distinct, registered brokers that aren't fully cordoned.

    If `replication_factor` is given, the number of replicas must match it.
    """
    if not replicas:
        raise _invalid_assignment("includes an empty replica list.")

    previous = None
    for broker_id in sorted(replicas):
        broker = context.image.brokers.get(broker_id)
        if broker is None:
            raise _invalid_assignment(f"includes broker {broker_id}, but no such broker is registered.")
        if not broker.has_uncordoned_directory:
            raise _invalid_assignment(
                f"includes broker {broker_id}, but all its log directories are cordoned."
            )
        if broker_id == previous:
            raise _invalid_assignment(f"includes the broker {broker_id} more than once.")
        previous = broker_id

    if replication_factor is not None and len(replicas) != replication_factor:
        raise _invalid_assignment(
            f"includes a partition with {len(replicas)} replica(s), but this is not consistent with previous "
            f"partitions, which have {replication_factor} replica(s)."
        )


def _new_partition(context: ControllerContext, replicas: Sequence[int]) -> PartitionRegistration:
    isr = _active_replicas(context, replicas)
    assert isr, "the first replica is placed on an active broker"
    return _partition(context, replicas, isr)


def _active_replicas(context: ControllerContext, replicas: Iterable[int]) -> tuple[int, ...]:
    return tuple(broker_id for broker_id in replicas if context.image.brokers.is_active(broker_id))


def _partition(
    context: ControllerContext, replicas: Sequence[int], isr: tuple[int, ...]
) -> PartitionRegistration:
    return PartitionRegistration(
        replicas=tuple(replicas),
        directories=tuple(default_directory(context, broker_id) for broker_id in replicas),
        isr=isr,
        removing_replicas=(),
        adding_replicas=(),
        leader=isr[0],
        leader_recovery_state=LeaderRecoveryState.RECOVERED,
        leader_epoch=0,
        partition_epoch=0,
    )


def _invalid_assignment(what: str) -> ApiError:
    return ApiError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, f"The manual partition assignment {what}")
