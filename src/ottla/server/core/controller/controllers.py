"""ControllerRegistration (70) and UnregisterController (94): track the cluster's controllers."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.controller_registration_request import ControllerRegistrationRequest
from ottla.protocol.wire.messages.controller_registration_response import ControllerRegistrationResponse
from ottla.protocol.wire.messages.register_controller_record import (
    ControllerEndpoint,
    ControllerFeature,
    RegisterControllerRecord,
)
from ottla.protocol.wire.messages.unregister_controller_record import UnregisterControllerRecord
from ottla.protocol.wire.messages.unregister_controller_response import UnregisterControllerResponse
from ottla.server.core.controller.context import ControllerContext, message_of
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.record import MetadataRecord


class RegisterController(NamedTuple):
    """Register a controller with its features and endpoints (KIP-919).

    This includes the active controller itself.
    """

    request: ControllerRegistrationRequest

    def decide(self, context: ControllerContext) -> ControllerRegistrationResponse:
        if context.level < metadata_version.CONTROLLER_REGISTRATION:
            raise ApiError(
                ErrorCode.UNSUPPORTED_VERSION,
                "The current MetadataVersion is too old to support controller registrations.",
            )

        request = self.request
        record = RegisterControllerRecord(
            controller_id=request.controller_id,
            incarnation_id=request.incarnation_id,
            zk_migration_ready=False,
            end_points=[
                ControllerEndpoint(
                    name=listener.name,
                    host=listener.host,
                    port=listener.port,
                    security_protocol=listener.security_protocol,
                )
                for listener in request.listeners
            ],
            features=[
                ControllerFeature(
                    name=feature.name,
                    min_supported_version=feature.min_supported_version,
                    max_supported_version=feature.max_supported_version,
                )
                for feature in request.features
            ],
        )

        context.write(MetadataRecord(record, 0))
        return ControllerRegistrationResponse()

    def refused(self, error: ApiError) -> ControllerRegistrationResponse:
        return ControllerRegistrationResponse(error_code=error.code, error_message=message_of(error))


class UnregisterController(NamedTuple):
    """Remove the registration of a controller that has been decommissioned.

    A controller that is still running will immediately register again.
    """

    controller_id: int

    def decide(self, context: ControllerContext) -> UnregisterControllerResponse:
        if self.controller_id == context.config.node_id:
            raise ApiError(
                ErrorCode.INVALID_REQUEST, "Controller cannot unregister itself while it is active."
            )
        if context.level < metadata_version.CONTROLLER_UNREGISTRATION:
            raise ApiError(
                ErrorCode.UNSUPPORTED_VERSION,
                "The current MetadataVersion is too old to support controller unregistration.",
            )
        if self.controller_id not in context.image.controllers:
            raise ApiError(
                ErrorCode.CONTROLLER_ID_NOT_REGISTERED,
                f"Controller ID {self.controller_id} is not currently registered.",
            )

        record = UnregisterControllerRecord(controller_id=self.controller_id)
        context.write(MetadataRecord(record, 0))
        return UnregisterControllerResponse()

    def refused(self, error: ApiError) -> UnregisterControllerResponse:
        return UnregisterControllerResponse(error_code=error.code, error_message=message_of(error))
