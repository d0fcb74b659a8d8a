"""Broker states as the controller sees them, and the log lines for their transitions."""

from enum import Enum, auto


class BrokerState(Enum):
    """Kafka's `BrokerControlState`."""

    FENCED = auto()
    UNFENCED = auto()
    CONTROLLED_SHUTDOWN = auto()
    SHUTDOWN_NOW = auto()


def transition_log_lines(
    broker_id: int, before: BrokerState, after: BrokerState, registered_at: int
) -> tuple[str, ...]:
    """Return the log lines for a state transition. `registered_at` is the registration's offset."""
    who = f"broker {broker_id} has requested and been granted"
    match before, after:
        case BrokerState.FENCED, BrokerState.UNFENCED:
            reason = f"it has caught up with the offset of its register broker record {registered_at}"
            return (f"The request from broker {broker_id} to unfence has been granted because {reason}.",)
        case BrokerState.UNFENCED, BrokerState.CONTROLLED_SHUTDOWN:
            return (f"Unfenced {who} a controlled shutdown.",)
        case BrokerState.UNFENCED, BrokerState.FENCED:
            return (f"Unfenced {who} fencing",)
        case BrokerState.UNFENCED, BrokerState.SHUTDOWN_NOW:
            return (f"Unfenced {who} an immediate shutdown.",)
        case BrokerState.CONTROLLED_SHUTDOWN, BrokerState.SHUTDOWN_NOW:
            reason = "all other brokers have learned of its partitions' new leaders"
            return (f"The request from broker {broker_id} to shut down has been granted since {reason}.",)
        case _:
            return ()
