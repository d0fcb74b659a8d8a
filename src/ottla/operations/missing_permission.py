"""Builds the error message for a missing permission."""

from ottla.client.connecting.cluster import Cluster
from ottla.client.diagnostics.diagnosis import permission_advice
from ottla.ottla_command import with_runnable_commands
from ottla.protocol.authorization import Operation


def describe_missing_permission(
    cluster: Cluster, operation: Operation, topic: str | None = None, *, subject: str = "This change"
) -> str:
    """Describe a missing permission and how to grant it.

    The permission is on `topic`, or on the cluster if no topic is given.
    """
    name = operation.name.title().replace("_", "")
    resource = "the cluster" if topic is None else f"the topic {topic}"
    options = ["--cluster"] if topic is None else ["--topic", topic]
    advice = with_runnable_commands(permission_advice(cluster, [operation], *options))
    return f"{subject} needs the permission {name} on {resource}. {advice}"
