"""Forwards requests from a broker to the active controller, wrapped in an Envelope (KIP-590).

An API module opts in by defining the constant FORWARDED_BY. If the value is `pipeline`, requests are
forwarded unchanged. If it is `handler`, the handler checks each request first, and forwards the parts that it
hasn't handled itself.
"""

from dataclasses import replace
from functools import partial
from typing import Any, Final, NoReturn

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.catalogue import response_class
from ottla.protocol.wire.headers import put_request_header, read_response_header, response_header_version
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import Bytes, ProtocolError, Reader, UnsupportedVersion
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.security.authorizer import StandardAuthorizer
from ottla.server.core.state_machine.decision import Command
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.network.pause_reasons import PauseReason
from ottla.server.network.waiting_responses import ResponseFrame
from ottla.server.requests.context import RequestContext, Services
from ottla.server.requests.controller import Controller
from ottla.server.requests.request_limits import check_forwarded_size

_SIZE_BYTES = 4
_ALLOWING: Final = StandardAuthorizer([], allows_without_acls=True)
"""An authorizer that allows everything, since only the active controller authorizes forwarded requests."""


class _RefusingController(Controller):
    """A stand-in that rejects every request, used when the active controller didn't respond."""

    def __init__(self, error: ApiError) -> None:
        self._error = error

    def submit(self, command: Command[ControllerContext, Any]) -> Deferred[Any]:
        return settled_deferred(command.refused(self._error))

    def handle_request(self, request: Message, version: int, listener: str) -> NoReturn:
        raise ApiError(self._error.code, self._error.code.text)


def forward(frame: Bytes, context: RequestContext) -> Deferred[Any]:
    """Forward a request frame to the active controller, and return its response.

    If the controller doesn't respond within `controller.socket.timeout.ms`, the result is a response with
    REQUEST_TIMED_OUT. If the client was disconnected, the result is None. Raises ProtocolError.
    """
    check_forwarded_size(len(frame), context)
    frame_copy = bytes(frame)
    connection = context.connection
    connection.pause(PauseReason.FORWARDED)  # so the request counts towards the client's memory
    forwarded = context.broker.forward(frame_copy, context.session, connection.on_abandon)
    return forwarded.and_then(partial(_response, frame_copy, context))


def forward_request(request: Message, context: RequestContext) -> Deferred[Any]:
    """Forward `request` in place of the client's original request, keeping the client's header."""
    header = context.header
    frame = bytearray()
    put_request_header(frame, header.key, header.version, header.correlation_id, header.client_id)
    request.write(frame, header.version)
    return forward(frame, context)


def _response(frame: bytes, context: RequestContext, result: Bytes | ApiError) -> Deferred[Any]:
    context.connection.resume(PauseReason.FORWARDED)
    if not isinstance(result, ApiError):
        try:
            return settled_deferred(_read_response(context, result))
        except (ProtocolError, UnsupportedVersion):
            result = ApiError(ErrorCode.UNKNOWN_SERVER_ERROR)

    if result.code is ErrorCode.UNSUPPORTED_VERSION:
        # The controller has changed, so make the client reconnect and ask for the supported versions again.
        context.connection.close_for_violation(
            "the active controller does not support this version of the request"
        )
        return settled_deferred(None)

    is_timeout = result.code is ErrorCode.REQUEST_TIMED_OUT
    error = result if is_timeout else ApiError(ErrorCode.UNKNOWN_SERVER_ERROR)
    return _refuse(frame, context, error).then(partial(_read_response, context))


def _refuse(frame: bytes, context: RequestContext, error: ApiError) -> Deferred[ResponseFrame]:
    """Build the response frame that a controller would send if it rejected the request with `error`."""
    pipeline = context.pipeline
    own = pipeline.services
    services = Services(  # with no audit log, and with request metrics that nobody reads
        node_id=own.node_id,
        cluster_id=own.cluster_id,
        clock=own.clock,
        deadlines=own.deadlines,
        entropy=own.entropy,
        throttler=own.throttler,
        tasks=own.tasks,
        response_memory=own.response_memory,
    )
    services.broker = own.broker
    services.configs = own.configs
    services.authorizer = _ALLOWING
    services.controller = _RefusingController(error)

    controller = type(pipeline)(pipeline.apis, replace(pipeline.listener, kind="controller"), services)
    response = controller.handle_embedded(frame, context.session, context.connection)
    return response if isinstance(response, Deferred) else settled_deferred(response)


def _read_response(context: RequestContext, frame: ResponseFrame) -> Message | None:
    if frame is None:
        return None  # the client has disconnected

    body = memoryview(frame)[_SIZE_BYTES:]
    key = context.header.key
    version = context.version
    _, body_at = read_response_header(body, response_header_version(key, version))
    return response_class(key).read(Reader(body, body_at, elements_max=len(body)), version)
