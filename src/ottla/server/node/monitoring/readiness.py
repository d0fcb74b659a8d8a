"""Decides whether a node is ready for clients."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ottla.server.node.node import Node


def reason_not_ready(node: "Node") -> str | None:
    """Return one sentence, or None if the node is ready.

    A broker stays ready without a quorum, because it still serves its partitions.
    """
    if node.is_stopping:
        return "The node is stopping."
    if not node.has_started or node.replica is None:
        return "The node is starting: it waits for the controllers, or loads its logs."
    if node.broker is not None:
        is_active = node.replica.metadata.image.brokers.is_active(node.config.node_id)
        return None if is_active else "The controller has fenced this broker."
    if node.replica.driver.core.leader_id is None:
        return "This controller knows no leader of the quorum."
    return None if node.replica.metadata.caught_up.is_set() else "This controller is loading the metadata."
