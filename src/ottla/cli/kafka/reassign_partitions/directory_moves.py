"""Moves replicas between the log directories on a broker (KIP-113)."""

import asyncio
import sys
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from ottla.cli.java.exceptions import JavaException, TerseFailure, execution_failure
from ottla.cli.kafka.reassign_partitions.plan_file import TopicPartitionReplica
from ottla.cli.tool_formats.json_values import COMMAND
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.log_dirs import describe_log_dirs
from ottla.client.core.admin.reassignments import alter_log_dirs
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition

_PAUSE_S = 0.1


class Directories(NamedTuple):
    """A replica's current log directory, and the one that it is moving to, if any."""

    current: str | None = None
    future: str | None = None


async def find_directories(
    cluster: Cluster, replicas: Iterable[TopicPartitionReplica]
) -> dict[TopicPartitionReplica, Directories]:
    located = {replica: Directories() for replica in replicas}
    by_broker = _by_broker(located)
    described = await cluster.call_all(describe_log_dirs(*request) for request in by_broker.items())

    for broker, directories in zip(by_broker, described, strict=True):
        for directory in directories:
            for name, log in directory.replicas.items():
                replica = TopicPartitionReplica(broker, name)
                if replica in located:
                    where = {"future": directory.path} if log.is_future else {"current": directory.path}
                    located[replica] = located[replica]._replace(**where)
    return located


def describe_move_state(replica: TopicPartitionReplica, target: str, now: Directories) -> str:
    """Describe the progress of a replica's move to the `target` directory."""
    subject = f"Partition {replica.partition} on broker {replica.broker}"
    if now.current is None:
        return (
            f"Partition {replica.partition} is not found in any live log dir on broker {replica.broker}. "
            "There is likely an offline log directory on the broker."
        )
    if now.future == target:
        return f"Reassignment of replica {replica} is still in progress."
    if now.future is not None:
        return f"{subject} is being moved to log dir {now.future} instead of {target}."
    if now.current == target:
        return f"Reassignment of replica {replica} completed successfully."
    return f"{subject} is not being moved from log dir {now.current} to {target}."


async def move(cluster: Cluster, targets: Mapping[TopicPartitionReplica, str], timeout_ms: int) -> None:
    """Start all the moves, retrying any whose replica doesn't exist on the broker yet."""
    pending = dict(targets)
    clock = asyncio.get_running_loop().time
    deadline = clock() + timeout_ms / 1000
    while True:
        started = await _start_moves(cluster, pending)
        for replica in sorted(started):
            sys.stdout.write(
                f"Successfully started moving log directory to {pending.pop(replica)} for replica "
                f"{replica.partition} with broker {replica.broker} \n"
            )

        if not pending:
            return
        if clock() >= deadline:
            plural = "" if len(pending) == 1 else "s"
            names = ",".join(str(replica) for replica in sorted(pending))
            text = f"Timed out before log directory move{plural} could be started for: {names}"
            raise TerseFailure(text)
        await asyncio.sleep(_PAUSE_S)


async def _start_moves(
    cluster: Cluster, targets: Mapping[TopicPartitionReplica, str]
) -> list[TopicPartitionReplica]:
    started = []
    by_broker = _by_broker(targets)
    results = await cluster.call_all(
        alter_log_dirs(broker, {name: targets[TopicPartitionReplica(broker, name)] for name in partitions})
        for broker, partitions in by_broker.items()
    )

    for broker, result in zip(by_broker, results, strict=True):
        for name, error in result.items():
            replica = TopicPartitionReplica(broker, name)
            if error is None:
                started.append(replica)
            elif error.code is not ErrorCode.REPLICA_NOT_AVAILABLE:
                cause = execution_failure(error)
                raise JavaException(f"Failed to alter dir for {replica}", COMMAND) from cause
    return started


def _by_broker(replicas: Iterable[TopicPartitionReplica]) -> dict[int, list[TopicPartition]]:
    by_broker: dict[int, list[TopicPartition]] = {}
    for replica in replicas:
        by_broker.setdefault(replica.broker, []).append(replica.partition)
    return by_broker
