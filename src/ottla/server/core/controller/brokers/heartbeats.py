"""BrokerHeartbeat (63): fence, unfence and shut down brokers."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.broker_heartbeat_request import BrokerHeartbeatRequest
from ottla.protocol.wire.messages.broker_heartbeat_response import BrokerHeartbeatResponse
from ottla.server.core.controller.brokers.broker_state import BrokerState, transition_log_lines
from ottla.server.core.controller.brokers.failover import elections, moves_from
from ottla.server.core.controller.brokers.log_dirs import cordoned_directories, offline_directory_records
from ottla.server.core.controller.brokers.registration_change import registration_change
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.controller.leadership.partition_search import has_partition_where, led_by
from ottla.server.core.controller.sessions import NOT_SHUTTING_DOWN, BrokerSession
from ottla.server.core.metadata.brokers import BrokerRegistration
from ottla.server.core.metadata.record import MetadataRecord

_FENCED_STATES = (BrokerState.FENCED, BrokerState.SHUTDOWN_NOW)


class BrokerHeartbeat(NamedTuple):
    """Renew the broker's session and, if possible, move the broker to the state it requested."""

    request: BrokerHeartbeatRequest

    def decide(self, context: ControllerContext) -> BrokerHeartbeatResponse:
        request = self.request
        broker = registered(context, request.broker_id, request.broker_epoch)
        session = context.soft.session(broker.id, broker.epoch)
        current = _state_of(broker, session)

        failure_records = offline_directory_records(context, broker, request.offline_log_dirs)
        # Don't unfence the broker yet if a directory has just failed: the broker would be elected right away,
        # based on an image that doesn't reflect the failure.
        may_lead = not failure_records and not broker.in_controlled_shutdown
        next_state = self._next(context, current, session, may_lead=may_lead)

        records = [] if next_state is current else _transition(context, broker, next_state)
        records += failure_records
        records += cordoned_directories(context, broker, request.cordoned_log_dirs)

        response = BrokerHeartbeatResponse(
            is_caught_up=self._has_read_its_registration(context),
            is_fenced=next_state in _FENCED_STATES,
            should_shut_down=next_state is BrokerState.SHUTDOWN_NOW,
        )

        registered_at = context.state.registered_at[broker.id]
        for line in transition_log_lines(broker.id, current, next_state, registered_at):
            context.log(line)

        is_leaving = next_state is BrokerState.SHUTDOWN_NOW
        renewed = session._replace(
            # Let the next incarnation register without waiting for this session to expire.
            contact_ms=None if is_leaving else context.now.mono_ms,
            metadata_offset=request.current_metadata_offset,
            shutdown_offset=_shutdown_offset(context, session, next_state, len(records)),
        )
        context.soft = context.soft.with_session(broker.id, renewed)
        if is_leaving:
            context.cancel_timer(session_timer(broker.id))
        else:
            start_session_timer(context, broker)

        context.write(*records)
        return response

    def refused(self, error: ApiError) -> BrokerHeartbeatResponse:
        return BrokerHeartbeatResponse(error_code=error.code)

    def _next(
        self, context: ControllerContext, current: BrokerState, session: BrokerSession, *, may_lead: bool
    ) -> BrokerState:
        request = self.request
        match current:
            case BrokerState.FENCED:
                if request.want_shut_down:
                    return BrokerState.SHUTDOWN_NOW
                if may_lead and not request.want_fence and self._has_read_its_registration(context):
                    return BrokerState.UNFENCED
                return BrokerState.FENCED
            case BrokerState.UNFENCED:
                if request.want_fence:
                    return BrokerState.SHUTDOWN_NOW if request.want_shut_down else BrokerState.FENCED
                if request.want_shut_down:
                    return (
                        BrokerState.CONTROLLED_SHUTDOWN if self._leads(context) else BrokerState.SHUTDOWN_NOW
                    )
                return BrokerState.UNFENCED
            case _:
                lowest = context.soft.lowest_active_offset(context.image.brokers)
                others_caught_up = lowest is None or session.shutdown_offset <= lowest
                may_shut_down = others_caught_up and not self._leads(context)
                return BrokerState.SHUTDOWN_NOW if may_shut_down else BrokerState.CONTROLLED_SHUTDOWN

    def _leads(self, context: ControllerContext) -> bool:
        return has_partition_where(context.image, led_by(self.request.broker_id))

    def _has_read_its_registration(self, context: ControllerContext) -> bool:
        return self.request.current_metadata_offset >= context.state.registered_at[self.request.broker_id]


class ExpireBrokerSession(NamedTuple):
    """Fence a broker that hasn't sent a heartbeat within `broker.session.timeout.ms`."""

    broker_id: int
    epoch: int

    def decide(self, context: ControllerContext) -> None:
        session = context.soft.session(self.broker_id, self.epoch)
        broker = context.image.brokers.get(self.broker_id)
        if broker is None or broker.epoch != self.epoch or session.contact_ms is None:
            return

        assert not session.is_valid(
            self.epoch, context.now.mono_ms, context.config.broker_session_timeout_ms
        ), "each heartbeat restarts the timer"
        _expire(context, broker, session, "its session has timed out")


class FenceDeadBroker(NamedTuple):
    """Fence a broker that refuses connections, which shows that its process has exited."""

    broker_id: int
    epoch: int
    since_ms: int
    """When the connection was found to be closed. Any later heartbeat proves that the broker is alive."""

    def decide(self, context: ControllerContext) -> None:
        session = context.soft.session(self.broker_id, self.epoch)
        broker = context.image.brokers.get(self.broker_id)
        if broker is None or broker.epoch != self.epoch or broker.fenced:
            return
        if session.contact_ms is not None and session.contact_ms > self.since_ms:
            return

        _expire(context, broker, session, "its connection is closed and it isn't accepting new ones")


def _expire(
    context: ControllerContext, broker: BrokerRegistration, session: BrokerSession, reason: str
) -> None:
    """Fence the broker, and let its next incarnation register."""
    expired = session._replace(contact_ms=None, shutdown_offset=NOT_SHUTTING_DOWN)
    context.write(*_fence(context, broker))
    context.soft = context.soft.with_session(broker.id, expired)
    context.log(f"Fencing broker {broker.id} at epoch {broker.epoch} because {reason}.")


def session_timer(broker_id: int) -> tuple[str, int]:
    """Return the key for the broker's session expiry timer."""
    return "session", broker_id


def start_session_timer(context: ControllerContext, broker: BrokerRegistration) -> None:
    """Start the timer that expires the broker's session, one millisecond after the session timeout."""
    delay_ms = context.config.broker_session_timeout_ms + 1
    context.set_timer(session_timer(broker.id), delay_ms, ExpireBrokerSession(broker.id, broker.epoch))


def registered(context: ControllerContext, broker_id: int, epoch: int) -> BrokerRegistration:
    """Return the requesting broker's registration. Raises ApiError if its epoch is stale."""
    broker = context.image.brokers.get(broker_id)
    if broker is None:
        raise ApiError(
            ErrorCode.STALE_BROKER_EPOCH, f"No broker registration found for broker id {broker_id}"
        )
    if broker.epoch != epoch:
        raise ApiError(
            ErrorCode.STALE_BROKER_EPOCH,
            f"Expected broker epoch {broker.epoch}, but got broker epoch {epoch}",
        )
    return broker


def _state_of(broker: BrokerRegistration, session: BrokerSession) -> BrokerState:
    if session.shutdown_offset != NOT_SHUTTING_DOWN:
        return BrokerState.CONTROLLED_SHUTDOWN
    return BrokerState.FENCED if broker.fenced else BrokerState.UNFENCED


def _shutdown_offset(
    context: ControllerContext, session: BrokerSession, next_state: BrokerState, record_count: int
) -> int:
    """Return the metadata offset that all other brokers must read before this broker may shut down."""
    if next_state is not BrokerState.CONTROLLED_SHUTDOWN:
        return NOT_SHUTTING_DOWN if next_state in _FENCED_STATES else session.shutdown_offset
    if session.shutdown_offset != NOT_SHUTTING_DOWN:
        return session.shutdown_offset
    return context.state.next_offset + record_count - 1


def _transition(
    context: ControllerContext, broker: BrokerRegistration, next_state: BrokerState
) -> list[MetadataRecord]:
    match next_state:
        case BrokerState.UNFENCED:
            return _unfence(context, broker)
        case BrokerState.CONTROLLED_SHUTDOWN:
            return _start_shutdown(context, broker)
        case _:
            return _fence(context, broker)


def _fence(context: ControllerContext, broker: BrokerRegistration) -> list[MetadataRecord]:
    """Return the records that move the broker's partitions and then fence the broker."""
    return [*moves_from(context, broker.id), registration_change(broker, fenced=True)]


def _unfence(context: ControllerContext, broker: BrokerRegistration) -> list[MetadataRecord]:
    """Return records that unfence the broker and elect it to lead any leaderless partitions."""
    return [registration_change(broker, fenced=False), *elections(context, broker.id)]


def _start_shutdown(context: ControllerContext, broker: BrokerRegistration) -> list[MetadataRecord]:
    records = moves_from(context, broker.id)
    if broker.in_controlled_shutdown:
        return records
    return [registration_change(broker, in_controlled_shutdown=True), *records]
