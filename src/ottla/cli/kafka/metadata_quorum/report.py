"""Implements `kafka-metadata-quorum describe`, which prints the quorum's status or its replicas."""

import sys
import time
from collections.abc import Iterable, Sequence

from ottla.cli.java.exceptions import JavaException
from ottla.cli.tool_formats.pretty_table import pretty_table
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.cluster import BROKERS, CONTROLLERS, describe_cluster
from ottla.client.core.admin.quorum import DescribedQuorum, describe_quorum
from ottla.protocol.uuid import ZERO, Uuid, format_uuid
from ottla.protocol.wire.messages.describe_quorum_response import ReplicaState

_COLUMNS = (
    "NodeId",
    "DirectoryId",
    "LogEndOffset",
    "Lag",
    "LastFetchTimestamp",
    "LastCaughtUpTimestamp",
    "Status",
)


async def print_status(cluster: Cluster) -> None:
    described = await cluster.call(describe_cluster(CONTROLLERS if cluster.uses_controllers else BROKERS))
    quorum = await cluster.call(describe_quorum())
    leader = _leader(quorum)
    slowest = min(quorum.voters, key=lambda voter: voter.log_end_offset)

    lines = {
        "ClusterId": described.id,
        "LeaderId": quorum.leader_id,
        "LeaderEpoch": quorum.leader_epoch,
        "HighWatermark": quorum.high_watermark,
        "MaxFollowerLag": leader.log_end_offset - slowest.log_end_offset,
        "MaxFollowerLagTimeMs": _lag_ms(leader, slowest),
        "CurrentVoters": _listed(quorum, quorum.voters),
        "CurrentObservers": _listed(quorum, quorum.observers),
    }
    sys.stdout.writelines(f"{name + ':':24}{value}\n" for name, value in lines.items())


async def print_replication(cluster: Cluster, *, human_readable: bool) -> None:
    """Print a table of the leader, the other voters and the observers."""
    quorum = await cluster.call(describe_quorum())
    leader = _leader(quorum)
    followers = [voter for voter in quorum.voters if voter is not leader]

    rows = [
        _row(leader, replica, status, human_readable=human_readable)
        for status, replicas in (
            ("Leader", [leader]),
            ("Follower", followers),
            ("Observer", quorum.observers),
        )
        for replica in replicas
    ]
    sys.stdout.writelines(pretty_table(_COLUMNS, rows))


def _leader(quorum: DescribedQuorum) -> ReplicaState:
    for voter in quorum.voters:
        if voter.replica_id == quorum.leader_id:
            return voter
    raise JavaException("No value present", "java.util.NoSuchElementException")


def _lag_ms(leader: ReplicaState, slowest: ReplicaState) -> int:
    """Return how many milliseconds ago the slowest voter was last caught up, or -1 if unknown."""
    if slowest is leader:
        return 0
    if leader.last_caught_up_timestamp < 0 or slowest.last_caught_up_timestamp < 0:
        return -1
    return leader.last_caught_up_timestamp - slowest.last_caught_up_timestamp


def _listed(quorum: DescribedQuorum, replicas: Iterable[ReplicaState]) -> str:
    return f"[{', '.join(_described(quorum, replica) for replica in replicas)}]"


def _described(quorum: DescribedQuorum, replica: ReplicaState) -> str:
    directory = replica.replica_directory_id
    shown = "null" if directory == ZERO else f'"{format_uuid(Uuid(directory))}"'
    endpoints = ", ".join(f'"{endpoint}"' for endpoint in quorum.endpoints.get(replica.replica_id, ()))
    where = f', "endpoints": [{endpoints}]' if endpoints else ""
    return f'{{"id": {replica.replica_id}, "directoryId": {shown}{where}}}'


def _row(leader: ReplicaState, replica: ReplicaState, status: str, *, human_readable: bool) -> Sequence[str]:
    times = (
        (replica.last_fetch_timestamp, "last fetch"),
        (replica.last_caught_up_timestamp, "last caught up"),
    )
    return (
        str(replica.replica_id),
        format_uuid(Uuid(replica.replica_directory_id)),
        str(replica.log_end_offset),
        str(leader.log_end_offset - replica.log_end_offset),
        *(_ago(at_ms, what) if human_readable and at_ms >= 0 else str(at_ms) for at_ms, what in times),
        status,
    )


def _ago(at_ms: int, what: str) -> str:
    now_ms = time.time_ns() // 1_000_000
    if not 0 < at_ms <= now_ms:
        raise JavaException(
            "Error while computing relative time, possible drift in system clock.\n"
            f"Current timestamp is {now_ms}, {what} timestamp is {at_ms}",
            "org.apache.kafka.common.KafkaException",
        )
    return f"{now_ms - at_ms} ms ago"
