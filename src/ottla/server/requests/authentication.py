"""Authenticates clients with SASL, and allows only authentication requests until that succeeds."""

import logging
from collections.abc import Callable
from functools import partial
from typing import Final, TypeVar

from ottla.protocol.authorization import ANONYMOUS, Principal, Session
from ottla.protocol.wire.index import BY_KEY, REQUESTS
from ottla.protocol.wire.primitives import ProtocolError
from ottla.server.core.security.sasl.authenticator import SaslServerAuthenticator, SaslStep
from ottla.server.core.security.sasl.mechanism import AuthenticationError, AuthenticationRefused, Identity
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.network.connection import Connection
from ottla.server.network.listener_security import ListenerSecurity
from ottla.server.network.waiting_responses import ResponseFrame
from ottla.server.requests.context import Services
from ottla.server.runtime.limited_log import LimitedLog

_log = logging.getLogger("org.apache.kafka.common.network.Selector")
_HANDSHAKE = REQUESTS["sasl_handshake"].key
_API_VERSIONS = REQUESTS["api_versions"].key
_AUTHENTICATE = REQUESTS["sasl_authenticate"].key
_EARLY_REQUESTS_MAX: Final = 10
"""The maximum number of requests before authentication. Kerberos needs six: two ApiVersions, one handshake
and three tokens."""
_TEXT_CHARACTERS_MAX: Final = 500
"""The maximum length of logged user names and failure reasons, since clients control their content."""
Response = TypeVar("Response")


class ListenerAuthenticator:
    """Authenticates the clients that connect to one listener."""

    def __init__(self, listener: str, security: ListenerSecurity, services: Services) -> None:
        self._listener = listener
        self._security = security
        self._services = services
        self._failures = LimitedLog(_log, "%s more clients failed to authenticate")

    def open_session(self, connection: Connection) -> None:
        """Create a session for a new connection, or require it to authenticate first."""
        connection.session = Session(ANONYMOUS, connection.client_host)
        if self._security.mechanisms is not None:
            connection.sasl = SaslServerAuthenticator(self._security.mechanisms)
            connection.frame_bytes_max = min(
                self._security.authentication_bytes_max, self._security.frame_bytes_max
            )
        elif self._security.user_of_certificate is not None:
            self._authenticate_by_certificate(connection, self._security.user_of_certificate)

    def _authenticate_by_certificate(
        self, connection: Connection, user_of_certificate: Callable[[bytes], str]
    ) -> None:
        certificate = connection.transport.get_extra_info("ssl_object").getpeercert(binary_form=True)
        if certificate is None:
            return

        try:
            self._start_session(connection, Identity(user_of_certificate(certificate)), "certificate")
        except AuthenticationError as error:
            self.log_failure(connection.client_host, "certificate", str(error))
            connection.transport.abort()

    def _start_session(self, connection: Connection, identity: Identity, mechanism: str) -> None:
        principal = Principal("User", identity.user)
        connection.session = Session(principal, connection.client_host, identity.is_by_token)
        if self._services.audit_log is not None:
            self._services.audit_log.login(connection.session, self._listener, mechanism)

    def log_failure(
        self,
        client_host: str,
        mechanism: str,
        reason: str,
        *,
        user: str | None = None,
        is_repeated: bool = False,
    ) -> None:
        """Log a failed authentication. `user` is the name that the client claimed."""
        repeat = "re-" if is_repeated else ""
        reason = reason[:_TEXT_CHARACTERS_MAX]
        user = None if user is None else user[:_TEXT_CHARACTERS_MAX]

        self._failures.info(
            self._services.clock.now(), "Failed %sauthentication with /%s (%s)", repeat, client_host, reason
        )
        if self._services.audit_log is not None:
            self._services.audit_log.record_failed_login(client_host, self._listener, mechanism, reason, user)

    def check_request(self, key: int, sasl: SaslServerAuthenticator) -> None:
        """Raise ProtocolError if an unauthenticated client may not send this request."""
        _count_early_request(sasl)
        allowed = (_AUTHENTICATE,) if sasl.is_started else (_HANDSHAKE, _API_VERSIONS)
        if key in allowed:
            return

        if sasl.identity is not None and not sasl.is_started:
            raise ProtocolError("authentication session expiration")
        name = BY_KEY[key].request[1].removesuffix("Request") if key in BY_KEY else f"key {key}"
        state = "authentication" if sasl.is_started else "handshake"
        raise ProtocolError(f"Unexpected Kafka request of type {name} during SASL {state}.")

    def respond(self, message: bytes, connection: Connection) -> SaslStep:
        """Return the response to a SASL token. Raises AuthenticationError with a client-facing message.

        Once the last token has been exchanged, the client may send any request.
        """
        sasl = connection.sasl
        assert sasl is not None, "this listener uses SASL"
        repeat = "" if sasl.identity is None else "re-"

        try:
            step = sasl.respond(message, self._services.clock.now().wall_ms)
        except AuthenticationRefused as refusal:
            self._log_sasl_failure(refusal, sasl, connection)  # the client may never send another message
            sasl.is_refused = True
            return SaslStep(str(refusal).encode())
        except AuthenticationError as failure:
            reason = str(failure) or (
                f"Authentication failed during {repeat}authentication due to invalid credentials with SASL "
                f"mechanism {sasl.mechanism}"
            )
            raise AuthenticationError(reason, failure.detail) from None

        if sasl.is_open:
            assert sasl.identity is not None, "an authenticated client has an identity"
            self._start_session(connection, sasl.identity, sasl.mechanism)
            connection.frame_bytes_max = self._security.frame_bytes_max

            session_end = None
            if step.session_ms is not None:
                session_end = self._services.deadlines.after(
                    step.session_ms, partial(_expire, sasl, connection)
                )
            connection.set_session_deadline(session_end)
            if step.session_ms == 0:  # otherwise pipelined requests would start before the timer fires
                _expire(sasl, connection)
        return step

    def respond_without_header(
        self, message: bytes, connection: Connection
    ) -> ResponseFrame | Deferred[ResponseFrame]:
        """Return the response frame for a raw SASL token, sent without a Kafka header (SaslHandshake v0)."""
        assert connection.sasl is not None, "this listener uses SASL"
        _count_early_request(connection.sasl)
        try:
            response = self.respond(message, connection).response
        except AuthenticationError as failure:
            return self.refuse(failure, None, connection)
        return len(response).to_bytes(4, "big") + response

    def refuse(
        self, failure: AuthenticationError, response: Response, connection: Connection
    ) -> Deferred[Response]:
        """Respond to a failed authentication after a delay, and then close the connection."""
        sasl = connection.sasl
        assert sasl is not None, "this listener uses SASL"
        if not sasl.is_refused:
            self._log_sasl_failure(failure, sasl, connection)

        deferred: Deferred[Response] = Deferred()

        def respond() -> None:
            connection.close_after_responses()
            deferred.settle(response)

        self._services.deadlines.after(self._security.failed_authentication_delay_ms, respond)
        return deferred

    def _log_sasl_failure(
        self, failure: AuthenticationError, sasl: SaslServerAuthenticator, connection: Connection
    ) -> None:
        self.log_failure(
            connection.client_host,
            sasl.mechanism,
            f"{failure}: {failure.detail}" if failure.detail else str(failure),
            user=sasl.claimed_user,
            is_repeated=sasl.identity is not None,
        )


def _count_early_request(sasl: SaslServerAuthenticator) -> None:
    """Raise ProtocolError if the client has sent too many requests without ever authenticating."""
    if sasl.identity is None:
        sasl.early_requests += 1
        if sasl.early_requests > _EARLY_REQUESTS_MAX:
            raise ProtocolError(f"the client did not authenticate within {_EARLY_REQUESTS_MAX} requests")


def _expire(sasl: SaslServerAuthenticator, connection: Connection) -> None:
    """Expire a session (KIP-368).

    Unless the client re-authenticates, it is disconnected when it sends its next request.
    """
    sasl.expire()
    connection.repeated = None
