"""Implements `--verify` and `--list`, which report the progress of reassignments.

Once all reassignments have finished, `--verify` also removes their throttles.
"""

import sys
from collections.abc import Sequence

from ottla.cli.java.joptsimple import Options
from ottla.cli.kafka.reassign_partitions.directory_moves import describe_move_state, find_directories
from ottla.cli.kafka.reassign_partitions.plan_file import Plan, read_plan
from ottla.cli.kafka.reassign_partitions.throttles import clear_throttles
from ottla.client.administering.topic_descriptions import fetch_topic_descriptions
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.reassignments import list_reassignments
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition


async def verify(cluster: Cluster, options: Options) -> None:
    plan = read_plan(options.text("reassignment-json-file") or "")
    is_finished = await _verify_partitions(cluster, plan)

    directories = await find_directories(cluster, plan.directories)
    lines = [
        describe_move_state(replica, plan.directories[replica], directories[replica])
        for replica in sorted(plan.directories)
    ]
    sys.stdout.write("\n".join(lines) + "\n")

    moving = any(location.future is not None for location in directories.values())
    if is_finished and not moving and not options.has("preserve-throttles"):
        await clear_throttles(cluster, plan.targets)


async def _verify_partitions(cluster: Cluster, plan: Plan) -> bool:
    """Print each partition's status, and return whether all the cluster's reassignments have finished."""
    ongoing = await cluster.call(list_reassignments(None))
    targets = plan.partitions
    lines = ["Status of partition reassignment:"]
    for name in sorted(targets):
        if name in ongoing:
            lines.append(f"Reassignment of partition {name} is still in progress.")
            continue
        current = await _replicas(cluster, name)
        if list(current) == targets[name]:
            lines.append(f"Reassignment of partition {name} is completed.")
        else:
            lines.append(
                f"There is no active reassignment of partition {name}, but replica set is {_ids(current)} "
                f"rather than {_ids(targets[name])}."
            )

    sys.stdout.write("\n".join(lines) + "\n")
    return not ongoing


async def _replicas(cluster: Cluster, topic_partition: TopicPartition) -> Sequence[int]:
    """Return a partition's replicas, or an empty tuple if the partition doesn't exist."""
    try:
        described = await fetch_topic_descriptions(cluster, [topic_partition.topic])
    except ApiError as error:
        if error.code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            return ()
        raise

    return next(
        (
            partition.replicas
            for partition in described[0].partitions
            if partition.partition == topic_partition.partition
        ),
        (),
    )


async def list_moves(cluster: Cluster) -> None:
    ongoing = await cluster.call(list_reassignments(None))
    if not ongoing:
        sys.stdout.write("No partition reassignments found.\n")
        return

    sys.stdout.write("Current partition reassignments:\n")
    for name in sorted(ongoing):
        reassignment = ongoing[name]
        adding = f" adding: {_ids(reassignment.adding)}." if reassignment.adding else ""
        removing = f" removing: {_ids(reassignment.removing)}." if reassignment.removing else ""
        sys.stdout.write(f"{name}: replicas: {_ids(reassignment.replicas)}.{adding}{removing}\n")


def _ids(brokers: Sequence[int]) -> str:
    return ",".join(str(broker) for broker in brokers)
