"""Checks a permission in advance, because Kafka's errors don't say which one is missing."""

import click

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.permissions import cluster_permissions
from ottla.operations.missing_permission import missing_permission
from ottla.protocol.authorization import Operation


async def require_cluster_permission(cluster: Cluster, operation: Operation) -> None:
    """Raise a ClickException with the command that grants the permission, unless the user has it."""
    if operation not in await cluster.call(cluster_permissions()):
        raise click.ClickException(missing_permission(cluster, operation, subject="This command"))
