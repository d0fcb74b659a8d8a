"""Envelope (key 58): forward a client's request from a broker to the active controller (KIP-590).

Errors: NOT_CONTROLLER; PRINCIPAL_DESERIALIZATION_FAILURE; INVALID_REQUEST for an API that brokers don't
forward; UNSUPPORTED_VERSION if the embedded request can't be decoded; UNKNOWN_SERVER_ERROR if the embedded
request triggers a bug.

Permission: CLUSTER_ACTION on the cluster. The embedded request is authorized separately, with the client's
own permissions.
"""

from collections import defaultdict
from functools import partial
from ipaddress import ip_address

from ottla.java.inet_address import format_java_address
from ottla.protocol.authorization import Operation, Principal, Session
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.catalogue import response_class
from ottla.protocol.wire.headers import read_header, read_response_header, response_header_version
from ottla.protocol.wire.messages.default_principal_data import DefaultPrincipalData
from ottla.protocol.wire.messages.envelope_request import EnvelopeRequest
from ottla.protocol.wire.messages.envelope_response import EnvelopeResponse
from ottla.protocol.wire.primitives import ProtocolError, Reader, UnsupportedVersion
from ottla.server.core.security.authorizer import AclsNotLoaded
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.network.waiting_responses import ResponseFrame
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_cluster


def envelope(
    request: EnvelopeRequest, context: RequestContext
) -> EnvelopeResponse | Deferred[EnvelopeResponse]:
    check_cluster(Operation.CLUSTER_ACTION, context)
    if not context.controller.active_controller.is_active:
        raise ApiError(ErrorCode.NOT_CONTROLLER)

    session = _session(request)
    try:
        response = context.handle_embedded(request.request_data, session)
    except Exception as fault:  # noqa: BLE001  # other clients' requests share this connection
        return _refuse(context, fault)

    if isinstance(response, Deferred):
        return response.then(partial(_wrap_late, request, context)).recover(partial(_refuse, context))
    return _wrap(response)


def _refuse(context: RequestContext, fault: Exception) -> EnvelopeResponse:
    """Return the response for an embedded request that raised `fault`."""
    match fault:
        case ApiError():
            return EnvelopeResponse(error_code=fault.code)
        case AclsNotLoaded():
            return EnvelopeResponse(error_code=ErrorCode.NOT_CONTROLLER)  # makes the broker retry
        case ProtocolError() | UnsupportedVersion():
            return EnvelopeResponse(error_code=ErrorCode.UNSUPPORTED_VERSION)
        case _:
            context.pipeline.log_fault(context.connection, fault)
            return EnvelopeResponse(error_code=ErrorCode.UNKNOWN_SERVER_ERROR)


def _session(request: EnvelopeRequest) -> Session:
    """Reconstruct the session of the client that originally sent the embedded request."""
    if len(request.client_host_address) not in (4, 16):
        raise ApiError(ErrorCode.INVALID_REQUEST, "Failed to parse client address")

    try:
        source = Reader(request.request_principal or b"")
        principal = DefaultPrincipalData.read(source, source.int16())
    except (ProtocolError, UnsupportedVersion) as error:
        raise ApiError(ErrorCode.PRINCIPAL_DESERIALIZATION_FAILURE) from error

    client_host = format_java_address(str(ip_address(request.client_host_address)))
    user = Principal(principal.type, principal.name)
    return Session(user, client_host, principal.token_authenticated)


def _wrap_late(
    request: EnvelopeRequest, context: RequestContext, response: ResponseFrame
) -> EnvelopeResponse:
    """Wrap a deferred response. If this controller has since resigned, make the broker retry."""
    if response is not None and not context.controller.active_controller.is_active:
        header = read_header(request.request_data)
        body = response[4:]
        errors = defaultdict[int, int](int)
        _, body_at = read_response_header(body, response_header_version(header.key, header.version))
        source = Reader(body, body_at, elements_max=len(body))
        response_class(header.key).read(source, header.version).count_errors(errors)
        if ErrorCode.NOT_CONTROLLER in errors:
            return EnvelopeResponse(error_code=ErrorCode.NOT_CONTROLLER)
    return _wrap(response)


def _wrap(response: ResponseFrame) -> EnvelopeResponse:
    """Wrap a response frame in an Envelope response, dropping its size prefix."""
    return EnvelopeResponse(response_data=bytes(response[4:]) if response is not None else None)
