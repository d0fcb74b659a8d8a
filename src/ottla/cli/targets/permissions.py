"""Tells the user which permission is missing, because Kafka's errors don't say."""

from collections.abc import Iterator
from contextlib import contextmanager

import click

from ottla.cli.targets.cluster_access import TargetCluster, run_connected
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.permissions import cluster_permissions, hidden_topics
from ottla.client.producing.deliveries import EarlierRecordFailed
from ottla.operations.missing_permission import describe_missing_permission
from ottla.overview.findings import NotFound
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import AuthorizationFailed


async def require_cluster_permission(cluster: Cluster, operation: Operation) -> None:
    """If the user lacks a cluster permission, raise a ClickException that shows how to grant it."""
    if operation not in await cluster.call(cluster_permissions()):
        raise click.ClickException(describe_missing_permission(cluster, operation, subject="This command"))


@contextmanager
def explaining_denial(target: TargetCluster, topic: str, operation: Operation) -> Iterator[None]:
    """Convert a topic authorization failure into a ClickException that shows how to grant access."""
    try:
        yield
    except AuthorizationFailed:
        pass
    except EarlierRecordFailed as error:
        if not isinstance(error.__cause__, AuthorizationFailed):
            raise
    except NotFound:
        # Brokers hide topics that the user isn't allowed to describe, so a denied topic looks like a missing
        # one.
        if not run_connected(target, lambda cluster: cluster.call(hidden_topics([topic]))):
            raise
    else:
        return

    raise click.ClickException(describe_denial(target, topic, operation))


def describe_denial(
    target: TargetCluster, topic: str, operation: Operation, *, subject: str = "This command"
) -> str:
    """Return a message that names the missing topic permission and the command that grants it."""

    async def describe(cluster: Cluster) -> str:
        return describe_missing_permission(cluster, operation, topic, subject=subject)

    return run_connected(target, describe)
