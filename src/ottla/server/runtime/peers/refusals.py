"""Advice to log when the controller rejects a broker. Apache Kafka only logs the error code."""

from typing import Final

from ottla.protocol.errors import ErrorCode

REGISTRATION: Final = {
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED: (
        "This broker's user must be in super.users on the controllers. Separate users with semicolons."
    ),
    ErrorCode.DUPLICATE_BROKER_REGISTRATION: (
        "Another broker with this node.id is running, or was running within the last "
        "broker.session.timeout.ms."
    ),
    ErrorCode.INCONSISTENT_CLUSTER_ID: (
        "The log directories were formatted for a different cluster than the one that "
        "controller.quorum.voters (or bootstrap.servers) points to."
    ),
    ErrorCode.INVALID_REGISTRATION: (
        "See the active controller's log for the reason. A directory that was copied from another broker "
        "can't be used alongside it: format a new one."
    ),
    ErrorCode.UNSUPPORTED_VERSION: (
        "The cluster has finalized a feature that this broker does not support; see the active controller's "
        "log for its name."
    ),
}
HEARTBEAT: Final = {
    ErrorCode.STALE_BROKER_EPOCH: (
        "The controller no longer knows this broker: it was unregistered, another broker took its node.id, "
        "or the controllers were started without their volumes. Restart the broker to register it again."
    ),
}


def advice(known: dict[ErrorCode, str], error: ErrorCode) -> str:
    """Return advice to append to Kafka's message for `error`, or an empty string if there is none."""
    return f". {known[error]}" if error in known else ""
