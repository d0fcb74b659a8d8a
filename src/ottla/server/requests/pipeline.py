"""The stages that every request passes through: header, session, handler, response and accounting.

    frame -> header -> session -> handler (authorizes) or forwarding -> response -> metrics

Repeated produce and heartbeat requests skip the intermediate stages (`fast/`), but are counted in the same
metrics. Large requests go through all the stages, but in time slices (`large_requests.py`).
"""

import logging
from collections.abc import Callable, Mapping
from functools import partial
from struct import Struct
from types import GeneratorType
from typing import Any, Final

from ottla.protocol.authorization import Session
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.headers import RequestHeader, read_header
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import (
    ProtocolError,
    Reader,
    StringTooLong,
    TooManyElements,
    UnsupportedVersion,
)
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.network.connection import Connection
from ottla.server.network.listener import Listener
from ottla.server.network.listener_security import OPEN, ListenerSecurity
from ottla.server.network.turns import SLICE_S
from ottla.server.network.waiting_responses import ResponseFrame
from ottla.server.requests import permission_log
from ottla.server.requests.api import Api
from ottla.server.requests.authentication import ListenerAuthenticator
from ottla.server.requests.context import RequestContext, Services
from ottla.server.requests.data.fetch_response_frame import FileBackedResponse
from ottla.server.requests.data.large_frame import UnreadableSlice
from ottla.server.requests.error_texts import truncate_error_messages
from ottla.server.requests.large_requests import LargeRequests
from ottla.server.requests.request_limits import SMALL_ELEMENTS_MAX
from ottla.server.requests.request_metrics import RequestCounts, fetch_metric_name
from ottla.server.requests.steps import Item, Result, Steps
from ottla.server.requests.throttler import QuotaUsage, is_charged
from ottla.server.runtime.limited_log import LimitedLog

_log = logging.getLogger("ottla.server")
_PRODUCE: Final = REQUESTS["produce"].key
_FETCH: Final = REQUESTS["fetch"].key
_API_VERSIONS: Final = REQUESTS["api_versions"].key
_ENVELOPE: Final = REQUESTS["envelope"].key
_STEPS_AT_ONCE: Final = range(100)
"""The steps that run immediately. A handler that needs more than this counts as a large request."""
_HEAD: Final = Struct(">ii")
_SIZE: Final = Struct(">i")
Response = Message | FileBackedResponse | None


class RequestPipeline:
    """Handles the requests that arrive on one listener."""

    def __init__(
        self,
        apis: Mapping[int, Api],
        listener: Listener,
        services: Services,
        security: ListenerSecurity = OPEN,
    ) -> None:
        self.apis = apis
        self.listener = listener
        self.services = services
        self.authenticator = ListenerAuthenticator(listener.name, security, services)
        self._clock = services.clock
        self._large = LargeRequests(services.tasks)
        self._errors = LimitedLog(_log, "Closed %s more connections that violated the protocol")
        self._faults = LimitedLog(_log, "%s more requests failed", lines_max=20, period_ms=60_000)

    def open_session(self, connection: Connection) -> None:
        self.authenticator.open_session(connection)

    def has_permission(self, connection: Connection) -> bool:
        if connection.must_authenticate:
            return False
        authorizer = self.services.authorizer
        return authorizer is None or authorizer.allows_anything(connection.session)

    def log_failed_handshake(self, client_host: str, reason: str) -> None:
        self.authenticator.log_failure(client_host, "TLS", f"SSL handshake failed: {reason}")

    def accept(self, frame: memoryview, connection: Connection) -> ResponseFrame | Deferred[ResponseFrame]:
        started_s = self._clock.mono_s()
        sasl = connection.sasl
        if sasl is not None and sasl.takes_raw_tokens:
            return self.authenticator.respond_without_header(bytes(frame), connection)

        header = read_header(frame)
        if sasl is not None and not sasl.is_open:
            self.authenticator.check_request(header.key, sasl)

        api = self.apis.get(header.key)
        if api is None:
            raise ProtocolError(f"Received request api key {header.key} which is not enabled")

        lowest, highest = api.entry.versions
        if lowest <= header.version <= highest:
            context = RequestContext(self, connection, header, connection.session, started_s)
            return self._handle(api, frame, context)

        if header.key != _API_VERSIONS:
            verdict = "too old" if header.version < lowest else "too new"
            raise ProtocolError(
                f"Received request for api with key {header.key} ({api.title}) and unsupported version "
                f"{header.version}. The client is {verdict}: this node serves versions {lowest} to {highest}"
            )
        # Send a newer client the supported versions in a v0 response, so that it can retry with one of them.
        counts = self.services.request_metrics[api.title, 0]
        response = self.encode(api, header._replace(version=0), _unsupported_version(api), counts)
        counts.record(response, len(frame), started_s)
        return response

    def handle_embedded(
        self, frame: bytes, session: Session, connection: Connection
    ) -> ResponseFrame | Deferred[ResponseFrame]:
        """Handle the request inside an Envelope. Raises ProtocolError, UnsupportedVersion or ApiError."""
        started_s = self._clock.mono_s()
        header = read_header(frame)
        api = self.apis.get(header.key)
        if api is None or api.forwarded_by is None:
            raise ApiError(ErrorCode.INVALID_REQUEST, f"API {header.key} is not forwarded")

        lowest, highest = api.entry.versions
        if not lowest <= header.version <= highest:
            raise UnsupportedVersion(f"{api.name} does not support version {header.version}")

        context = RequestContext(self, connection, header, session, started_s, is_forwarded=True)
        return self._handle(api, memoryview(frame), context)

    def log_protocol_error(self, connection: Connection, reason: str) -> None:
        self._errors.info(self._clock.now(), "Closing connection from %s: %s", connection.client_host, reason)

    def log_fault(self, connection: Connection, fault: Exception) -> None:
        if isinstance(fault, UnreadableSlice) and self.services.broker is not None:
            self.services.broker.partitions.on_read_failed(fault.directory, fault.error)
        elif self._faults.admits(self._clock.mono_ms()):
            _log.error("Unexpected error handling a request from %s", connection.client_host, exc_info=fault)

    def _handle(
        self, api: Api, frame: memoryview, context: RequestContext
    ) -> ResponseFrame | Deferred[ResponseFrame]:
        header = context.header
        size = len(frame)
        try:
            try:
                source = Reader(frame, header.body_at, elements_max=SMALL_ELEMENTS_MAX)
                request = api.request.read(source, header.version)
            except TooManyElements:
                return self._large.start(api, frame, context)
            response = self.call_handler(api, request, frame, context)
        except Exception as fault:
            self.count_failure(api, fault, size, context)
            raise

        if type(response) is GeneratorType:
            return self._large.resume(api, request, response, size, context)

        response, counts = self.account(api, request, response, size, context)
        if isinstance(response, Deferred):
            if context.has_later_steps:
                frames = response.and_then(partial(self._large.encode_later, api, counts, context))
            else:
                frames = response.then(lambda response: self.encode(api, header, response, counts))
            return counts.record_pending(frames, size, context.started_s)

        encoded = self.encode(api, header, response, counts)
        counts.record(encoded, size, context.started_s)
        return encoded

    def call_handler(self, api: Api, request: Message, frame: memoryview, context: RequestContext) -> Any:
        """Call the handler, and return its response (possibly deferred) or its remaining steps."""
        try:
            if api.forwarded_by == "pipeline" and self.listener.kind == "broker":
                from ottla.server.requests.forwarding import forward  # pulls in controller modules

                return forward(frame, context)
            response = api.handle(request, context)
            if type(response) is GeneratorType:
                return self._take_first_steps(response, context.started_s)
        except ApiError as error:
            return api.error_response(error)

        if api.remember is not None and _may_repeat(context):
            context.connection.repeated = api.remember(frame, request, context)
        return response

    def steps_after(
        self, awaited: Deferred[Item], steps_for: Callable[[Item], Steps[Result]], context: RequestContext
    ) -> Steps[Result] | Deferred[Result]:
        """Wait for `awaited`, then run the handler's steps with the result, and return the response."""
        if awaited.available is not None:
            return steps_for(awaited.available)

        context.has_later_steps = True
        api = self.apis[context.header.key]
        return awaited.and_then(lambda result: self._large.finish(api, steps_for(result), context))

    def _take_first_steps(self, steps: Steps[Any], started_s: float) -> Any:
        """Run the first few of `steps`, and return their result if they finish.

        If they need a worker thread or another time slice, return `steps` instead.
        """
        mono_s = self._clock.mono_s
        ends_s = started_s + SLICE_S
        try:
            for _ in _STEPS_AT_ONCE:
                if next(steps) is not None or mono_s() > ends_s:
                    break
        except StopIteration as end:
            return end.value
        return steps

    def account(
        self, api: Api, request: Message, response: Any, size: int, context: RequestContext
    ) -> tuple[Any, RequestCounts]:
        """Charge a request of `size` bytes to the client's quotas, and return its response and metrics."""
        key = context.header.key
        name = fetch_metric_name(request) if key == _FETCH else api.title
        counts = self.services.request_metrics[name, context.header.version]
        if key == _ENVELOPE and not getattr(response, "error_code", ErrorCode.NONE):
            counts = RequestCounts(self._clock)  # like Apache Kafka, count only the embedded request

        if (
            self.services.throttler.is_used
            and is_charged(name, context.connection)
            and (quotas := context.quotas) is not None
        ):
            used = QuotaUsage(size if key == _PRODUCE else 0, self._clock.mono_s() - context.started_s)
            connection = None if context.is_forwarded else context.connection
            charge = partial(self.services.throttler.charge, quotas, used, connection)
            response = response.then(charge) if isinstance(response, Deferred) else charge(response)
        return response, counts

    def count_failure(self, api: Api, fault: Exception, size: int, context: RequestContext) -> None:
        """Count a request of `size` bytes that failed with `fault` before it produced a response."""
        is_invalid = isinstance(fault, ProtocolError | UnsupportedVersion)
        counts = self.services.request_metrics[api.title, context.version]
        counts.errors[ErrorCode.INVALID_REQUEST if is_invalid else ErrorCode.UNKNOWN_SERVER_ERROR] += 1
        counts.record(None, size, context.started_s)

    def encode(
        self,
        api: Api,
        header: RequestHeader,
        response: Response,
        counts: RequestCounts,
        frame_class: type[bytearray] = bytearray,
    ) -> ResponseFrame:
        """Return the response frame, or None if the request has no response (produce with acks=0)."""
        if response is None:
            return None
        if isinstance(response, FileBackedResponse):
            for error in response.errors:
                counts.errors[error] += 1
            return counts.count_sent(*response.encode(header))

        response.count_errors(counts.errors)
        out = frame_class(_HEAD.pack(0, header.correlation_id))
        if header.version >= api.entry.flexible_from and header.key != _API_VERSIONS:
            out.append(0)

        body_start = len(out)
        try:
            response.write(out, header.version)
        except StringTooLong:
            truncate_error_messages(response)
            del out[body_start:]
            response.write(out, header.version)

        _SIZE.pack_into(out, 0, len(out) - 4)
        return out


def _may_repeat(context: RequestContext) -> bool:
    """Return whether the client may use the fast paths, which skip sessions, permissions and quotas."""
    sasl = context.connection.sasl
    quotas = context.quotas
    if sasl is not None and not sasl.is_open:
        return False  # the session expired while a large request was being decoded
    if context.authorizer is not None and permission_log.LOG.isEnabledFor(logging.DEBUG):
        return False  # every allowed request has to be logged
    return quotas is None or not quotas.measures_requests


def _unsupported_version(api: Api) -> Message:
    """Build the response to an ApiVersions request whose own version is unsupported."""
    from ottla.protocol.wire.messages.api_versions_response import ApiVersion, ApiVersionsResponse

    lowest, highest = api.entry.versions
    return ApiVersionsResponse(
        error_code=ErrorCode.UNSUPPORTED_VERSION,
        api_keys=[ApiVersion(api_key=_API_VERSIONS, min_version=lowest, max_version=highest)],
    )
