"""BrokerRegistration (62) and UnregisterBroker (64): add and remove the cluster's brokers."""

from collections.abc import Iterator
from functools import partial
from itertools import chain
from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import Ticket
from ottla.protocol.uuid import Uuid, format_uuid, is_reserved
from ottla.protocol.wire.messages.broker_registration_request import BrokerRegistrationRequest
from ottla.protocol.wire.messages.broker_registration_response import BrokerRegistrationResponse
from ottla.protocol.wire.messages.register_broker_record import (
    BrokerEndpoint,
    BrokerFeature,
    RegisterBrokerRecord,
)
from ottla.protocol.wire.messages.unregister_broker_record import UnregisterBrokerRecord
from ottla.protocol.wire.messages.unregister_broker_response import UnregisterBrokerResponse
from ottla.server.core.controller.brokers.failover import CHANGES_PER_PASS_MAX, NEXT_PASS_MS, moves_from
from ottla.server.core.controller.brokers.heartbeats import session_timer
from ottla.server.core.controller.brokers.registration_change import registration_change
from ottla.server.core.controller.context import ControllerContext, message_of
from ottla.server.core.controller.leadership.leadership import leader_and_isr_updates
from ottla.server.core.controller.leadership.partition_search import in_elr, in_isr, partitions_where
from ottla.server.core.controller.sessions import BrokerSession
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.brokers import BrokerRegistration
from ottla.server.core.metadata.features import DISABLED, KRAFT_VERSION, VersionRange
from ottla.server.core.metadata.record import MetadataRecord


class RegisterBroker(NamedTuple):
    """Register an incarnation of a broker.

    If `version` is 3 or later, the request also indicates whether the broker's previous shutdown was clean.
    """

    request: BrokerRegistrationRequest
    version: int

    def decide(self, context: ControllerContext) -> BrokerRegistrationResponse | None:
        return self.do_pass(context, context.ticket)

    def do_pass(self, context: ControllerContext, ticket: Ticket) -> BrokerRegistrationResponse | None:
        """Run one pass of a registration, and return None if another pass is needed.

        Each pass cleans up some of the previous incarnation's partitions, and the last pass registers the new
        incarnation. A broker that may have lost records therefore leaves every ISR and ELR before it can be
        elected (KIP-966), even if the controller fails between passes.

        Raises:
            ApiError: If the registration is rejected.
        """
        existing = context.image.brokers.get(self.request.broker_id)
        _check_identity(context, self.request, existing)
        if context.level >= metadata_version.DIRECTORY_ASSIGNMENT:
            _check_directories(context, self.request)
        _check_features(context, self.request)

        amended = existing is not None and existing.incarnation_id == self.request.incarnation_id
        cleanup_records = [] if amended else self._clean_up(context, existing)
        self._refuse_earlier_request(context)

        if len(cleanup_records) == CHANGES_PER_PASS_MAX:
            context.write(*cleanup_records)
            if existing is not None and not existing.fenced:
                # Otherwise the previous incarnation could be elected again between the passes.
                context.write(registration_change(existing, fenced=True))
            self._wait_for_next_pass(context, ticket)
            return None

        record = _registration(context, self.request, existing if amended else None)
        epoch = record.broker_epoch
        contact_ms = context.soft.session(record.broker_id, epoch).contact_ms
        context.write(
            *cleanup_records, MetadataRecord(record, metadata_version.register_broker_version(context.level))
        )
        context.soft = context.soft.with_session(record.broker_id, BrokerSession(epoch, contact_ms))
        context.log(_log_line(record, existing, amended=amended, cleaning=len(cleanup_records)))
        return BrokerRegistrationResponse(broker_epoch=epoch)

    def refused(self, error: ApiError) -> BrokerRegistrationResponse:
        return BrokerRegistrationResponse(error_code=error.code)

    def _refuse_earlier_request(self, context: ControllerContext) -> None:
        """Reject this broker's earlier registration request, if one is still pending.

        Otherwise the earlier request could overwrite the newer registration.
        """
        earlier = _stop_waiting(context, self.request.broker_id)
        if earlier is not None:
            context.respond(earlier, self.refused(ApiError(ErrorCode.DUPLICATE_BROKER_REGISTRATION)))

    def _wait_for_next_pass(self, context: ControllerContext, ticket: Ticket) -> None:
        broker_id = self.request.broker_id
        context.soft = context.soft._replace(registering=context.soft.registering.set(broker_id, ticket))
        context.set_timer(("registration", broker_id), NEXT_PASS_MS, ContinueRegistration(self, ticket))

    def _clean_up(
        self, context: ControllerContext, existing: BrokerRegistration | None
    ) -> list[MetadataRecord]:
        """Return the next batch of partition changes that clean up after the previous incarnation."""
        broker_id = self.request.broker_id
        clean = (
            self.version >= 3
            and existing is not None
            and existing.epoch == self.request.previous_broker_epoch
        )

        known_directories = set(existing.directories if existing else ())
        has_known_disks = bool(known_directories) and known_directories == set(self.request.log_dirs)
        updates = partial(
            leader_and_isr_updates,
            context,
            has_new_disk=not (clean or has_known_disks),
            limit=CHANGES_PER_PASS_MAX,
        )

        in_sync = partitions_where(context.image, in_isr(broker_id))
        if clean or not context.image.features.elr_enabled:
            return updates(in_sync, remove=broker_id)
        return updates(
            chain(in_sync, partitions_where(context.image, in_elr(broker_id))), unclean_shutdown=broker_id
        )


class ContinueRegistration(NamedTuple):
    """Run the next pass of a broker registration. After the last pass, respond to the broker."""

    registration: RegisterBroker
    ticket: Ticket

    def decide(self, context: ControllerContext) -> None:
        broker_id = self.registration.request.broker_id
        if context.soft.registering.get(broker_id) != self.ticket:
            return

        _stop_waiting(context, broker_id)
        try:
            response = self.registration.do_pass(context, self.ticket)
        except ApiError as error:
            response = self.registration.refused(error)
        if response is not None:
            context.respond(self.ticket, response)


def _stop_waiting(context: ControllerContext, broker_id: int) -> Ticket | None:
    """Remove a broker's pending registration, and return its ticket if there was one."""
    ticket = context.soft.registering.get(broker_id)
    context.soft = context.soft._replace(registering=context.soft.registering.remove(broker_id))
    return ticket


class UnregisterBroker(NamedTuple):
    """Remove the registration of a broker that has been decommissioned."""

    broker_id: int

    def decide(self, context: ControllerContext) -> UnregisterBrokerResponse:
        broker = context.image.brokers.get(self.broker_id)
        if broker is None:
            raise ApiError(
                ErrorCode.BROKER_ID_NOT_REGISTERED, f"Broker ID {self.broker_id} is not currently registered"
            )

        record = UnregisterBrokerRecord(broker_id=broker.id, broker_epoch=broker.epoch)
        context.write(*moves_from(context, broker.id), MetadataRecord(record, 0))
        context.soft = context.soft.without(self.broker_id)
        context.cancel_timer(session_timer(self.broker_id))
        return UnregisterBrokerResponse()

    def refused(self, error: ApiError) -> UnregisterBrokerResponse:
        return UnregisterBrokerResponse(error_code=error.code, error_message=message_of(error))


def _log_line(
    record: RegisterBrokerRecord, existing: BrokerRegistration | None, *, amended: bool, cleaning: int
) -> str:
    """Return the line that Kafka logs for this registration."""
    broker = f"broker {record.broker_id}"
    new = format_uuid(Uuid(record.incarnation_id))
    epoch = record.broker_epoch
    cleaned = f"Generated {cleaning} record(s) to clean up previous incarnations."

    if existing is None:
        known = f"No previous registration found for {broker}. New incarnation ID is {new}."
        return f"{known}  {cleaned} New broker epoch is {epoch}."
    if amended:
        return f"Amending registration of {broker}, incarnation ID {new}. Broker epoch remains {epoch}."
    before = (
        f"Previous incarnation ID was {format_uuid(existing.incarnation_id)}; new incarnation ID is {new}."
    )
    return f"Registering a new incarnation of {broker}. {before} {cleaned} Broker epoch will become {epoch}."


def _check_identity(
    context: ControllerContext, request: BrokerRegistrationRequest, existing: BrokerRegistration | None
) -> None:
    if request.cluster_id != context.config.cluster_id:
        raise ApiError(
            ErrorCode.INCONSISTENT_CLUSTER_ID,
            f"Expected cluster ID {context.config.cluster_id}, but got cluster ID {request.cluster_id}",
        )

    if existing is not None and existing.incarnation_id != request.incarnation_id:
        session = context.soft.session(existing.id, existing.epoch)
        if session.is_valid(existing.epoch, context.now.mono_ms, context.config.broker_session_timeout_ms):
            raise ApiError(
                ErrorCode.DUPLICATE_BROKER_REGISTRATION,
                "Another broker is registered with that broker id. If the broker was recently restarted this "
                "should self-resolve once the heartbeat manager expires the broker's session.",
            )

    if request.is_migrating_zk_broker:
        raise ApiError(
            ErrorCode.BROKER_ID_NOT_REGISTERED, "Controller does not support registering ZK brokers."
        )


def _check_directories(context: ControllerContext, request: BrokerRegistrationRequest) -> None:
    if not request.log_dirs:
        raise ApiError(ErrorCode.INVALID_REGISTRATION, "No directories specified in request")
    if any(map(is_reserved, request.log_dirs)):
        raise ApiError(ErrorCode.INVALID_REGISTRATION, "Reserved directory ID in request")
    if len(set(request.log_dirs)) != len(request.log_dirs):
        raise ApiError(ErrorCode.INVALID_REGISTRATION, "Duplicate directory ID in request")

    for broker in context.image.brokers.sorted():
        for directory in request.log_dirs:
            if broker.id != request.broker_id and directory in broker.directories:
                raise ApiError(
                    ErrorCode.INVALID_REGISTRATION,
                    f"Broker {broker.id} is already registered with directory {format_uuid(directory)}",
                )


def _check_features(context: ControllerContext, request: BrokerRegistrationRequest) -> None:
    """Raise ApiError unless the broker supports every finalized feature level.

    A feature that the broker does not list is supported only at level 0.
    """
    finalized = context.image.features.finalized() | {KRAFT_VERSION: context.config.quorum().kraft_version}
    for name, supported in _supported_features(request):
        _check_feature(name, finalized.get(name, 0), supported)

    claimed = dict(_supported_features(request))
    if metadata_version.FEATURE not in claimed:
        raise ApiError(
            ErrorCode.INVALID_REGISTRATION,
            f"Request features do not contain '{metadata_version.FEATURE}'",
        )

    for name, level in finalized.items():
        if name not in claimed:
            _check_feature(name, level, DISABLED)


def _supported_features(request: BrokerRegistrationRequest) -> Iterator[tuple[str, VersionRange]]:
    for feature in request.features:
        yield feature.name, VersionRange(feature.min_supported_version, feature.max_supported_version)


def _check_feature(name: str, finalized: int, supported: VersionRange) -> None:
    if finalized not in supported:
        raise ApiError(
            ErrorCode.UNSUPPORTED_VERSION,
            f"Unable to register because the broker does not support finalized version {finalized} of {name}"
            f". The broker wants a version between {supported.low} and {supported.high}, inclusive.",
        )


def _registration(
    context: ControllerContext, request: BrokerRegistrationRequest, amended: BrokerRegistration | None
) -> RegisterBrokerRecord:
    """Build the registration record. A running broker that registers again keeps its epoch."""
    record = RegisterBrokerRecord(
        broker_id=request.broker_id,
        incarnation_id=request.incarnation_id,
        broker_epoch=context.state.next_offset if amended is None else amended.epoch,
        end_points=[
            BrokerEndpoint(
                name=listener.name,
                host=listener.host,
                port=listener.port,
                security_protocol=listener.security_protocol,
            )
            for listener in request.listeners
        ],
        features=[
            BrokerFeature(
                name=name, min_supported_version=supported.low, max_supported_version=supported.high
            )
            for name, supported in _supported_features(request)
        ],
        rack=request.rack,
        fenced=amended is None or amended.fenced,
        in_controlled_shutdown=amended is not None and amended.in_controlled_shutdown,
    )

    if context.level >= metadata_version.DIRECTORY_ASSIGNMENT:
        record.log_dirs = list(request.log_dirs)
    return record
