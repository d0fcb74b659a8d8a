"""Moves replicas to other log directories of their broker (KIP-113)."""

import asyncio
import sys
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from ottla.cli.java.exceptions import JavaException, TerseFailure, execution_failure
from ottla.cli.kafka.reassign_partitions.plan_file import TopicPartitionReplica
from ottla.cli.shared.json_values import COMMAND
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.log_dirs import describe_log_dirs
from ottla.client.core.admin.reassignments import alter_log_dirs
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition

_PAUSE_S = 0.1


class Directories(NamedTuple):
    """The current and the future log directory of a replica."""

    current: str | None = None
    future: str | None = None


async def find_directories(
    cluster: Cluster, replicas: Iterable[TopicPartitionReplica]
) -> dict[TopicPartitionReplica, Directories]:
    found = {replica: Directories() for replica in replicas}
    by_broker = _by_broker(found)
    described = await cluster.call_all(describe_log_dirs(*request) for request in by_broker.items())
    for broker, directories in zip(by_broker, described, strict=True):
        for directory in directories:
            for name, log in directory.replicas.items():
                replica = TopicPartitionReplica(broker, name)
                if replica in found:
                    where = {"future": directory.path} if log.is_future else {"current": directory.path}
                    found[replica] = found[replica]._replace(**where)
    return found


def state_text(replica: TopicPartitionReplica, target: str, now: Directories) -> str:
    """Return the progress of a replica's move to the directory `target`."""
    who = f"Partition {replica.partition} on broker {replica.broker}"
    if now.current is None:
        return (
            f"Partition {replica.partition} is not found in any live log dir on broker {replica.broker}. "
            "There is likely an offline log directory on the broker."
        )
    if now.future == target:
        return f"Reassignment of replica {replica} is still in progress."
    if now.future is not None:
        return f"{who} is being moved to log dir {now.future} instead of {target}."
    if now.current == target:
        return f"Reassignment of replica {replica} completed successfully."
    return f"{who} is not being moved from log dir {now.current} to {target}."


async def move(cluster: Cluster, targets: Mapping[TopicPartitionReplica, str], timeout_ms: int) -> None:
    """Start all moves. Retry a move while its replica does not exist on the broker yet."""
    open_ = dict(targets)
    clock = asyncio.get_running_loop().time
    deadline = clock() + timeout_ms / 1000
    while True:
        begun = await _start_moves(cluster, open_)
        for replica in sorted(begun):
            sys.stdout.write(
                f"Successfully started moving log directory to {open_.pop(replica)} for replica "
                f"{replica.partition} with broker {replica.broker} \n"
            )
        if not open_:
            return
        if clock() >= deadline:
            plural = "" if len(open_) == 1 else "s"
            names = ",".join(str(replica) for replica in sorted(open_))
            text = f"Timed out before log directory move{plural} could be started for: {names}"
            raise TerseFailure(text)
        await asyncio.sleep(_PAUSE_S)


async def _start_moves(
    cluster: Cluster, targets: Mapping[TopicPartitionReplica, str]
) -> list[TopicPartitionReplica]:
    begun = []
    by_broker = _by_broker(targets)
    results = await cluster.call_all(
        alter_log_dirs(broker, {name: targets[TopicPartitionReplica(broker, name)] for name in partitions})
        for broker, partitions in by_broker.items()
    )
    for broker, result in zip(by_broker, results, strict=True):
        for name, error in result.items():
            replica = TopicPartitionReplica(broker, name)
            if error is None:
                begun.append(replica)
            elif error.code is not ErrorCode.REPLICA_NOT_AVAILABLE:
                raise JavaException(f"Failed to alter dir for {replica}", COMMAND) from execution_failure(
                    error
                )
    return begun


def _by_broker(replicas: Iterable[TopicPartitionReplica]) -> dict[int, list[TopicPartition]]:
    found: dict[int, list[TopicPartition]] = {}
    for replica in replicas:
        found.setdefault(replica.broker, []).append(replica.partition)
    return found
