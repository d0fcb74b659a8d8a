"""Elects leaders and prints the results."""

import sys
from collections.abc import Iterable, Sequence

from ottla.cli.java.exceptions import JavaException, execution_failure, format_throwable, runtime_failure
from ottla.cli.tool_formats.json_values import COMMAND
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.elections import elect_leaders
from ottla.java.hash_order import hash_order, partition_hash
from ottla.protocol.election_type import ElectionType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.primitives import UnsupportedVersion

Results = dict[TopicPartition, ApiError | None]


async def elect(cluster: Cluster, kind: ElectionType, partitions: Sequence[TopicPartition] | None) -> None:
    """Elect leaders. Raises JavaException if any election failed."""
    results = await _results(cluster, kind, partitions)
    elected = [name for name, error in results.items() if error is None]
    if elected:
        _print_line(f"Successfully completed leader election ({kind.name}) for partitions {_listed(elected)}")

    needless = [name for name, error in results.items() if error and _is_needless(error)]
    if needless:
        _print_line(f"Valid replica already elected for partitions {_listed(needless)}")

    failed = {name: error for name, error in results.items() if error and not _is_needless(error)}
    if failed:
        failure = JavaException(f"{len(failed)} replica(s) could not be elected", COMMAND)
        for name in hash_order(failed, partition_hash):
            reason = format_throwable(failed[name])
            _print_line(f"Error completing leader election ({kind.name}) for partition: {name}: {reason}")
            failure.suppressed.append(failed[name])
        raise failure


async def _results(
    cluster: Cluster, kind: ElectionType, partitions: Sequence[TopicPartition] | None
) -> Results:
    try:
        return await cluster.call(elect_leaders(kind, partitions, cluster.settings.default_api_timeout_ms))
    except CallTimedOut as error:
        _print_line("Timeout waiting for election results")
        raise JavaException("Timeout waiting for election results", COMMAND) from error
    except ApiError as error:
        if error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            _print_line("Not authorized to perform leader election")
            raise JavaException("Not authorized to perform leader election", COMMAND) from None
        raise runtime_failure(execution_failure(error)) from error
    except UnsupportedVersion as error:
        raise runtime_failure(execution_failure(error)) from error


def _is_needless(error: ApiError) -> bool:
    return error.code is ErrorCode.ELECTION_NOT_NEEDED


def _listed(partitions: Iterable[TopicPartition]) -> str:
    return ", ".join(str(name) for name in hash_order(partitions, partition_hash))


def _print_line(text: str) -> None:
    sys.stdout.write(f"{text}\n")
