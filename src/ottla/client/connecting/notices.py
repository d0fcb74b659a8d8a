"""Non-fatal events that a client may log."""

from typing import NamedTuple

from ottla.client.core.cluster_view import NodeAddress


class Unreachable(NamedTuple):
    """A node isn't accepting connections."""

    node: NodeAddress


class TopicErrors(NamedTuple):
    """The metadata response reported errors for these topics. The errors may be transient."""

    errors: dict[str, str]


class ExtraWarning(NamedTuple):
    """A warning that the Java client doesn't emit, and that the Kafka-compatible tools therefore omit."""

    text: str


Notice = Unreachable | TopicErrors | ExtraWarning
