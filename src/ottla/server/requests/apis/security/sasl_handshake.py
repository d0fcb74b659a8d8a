"""SaslHandshake (key 17): choose the SASL mechanism (KIP-43, KIP-152).

Versions: after a v0 handshake, the client sends raw SASL tokens. After a v1 handshake, it wraps them in
SaslAuthenticate requests.

Errors: UNSUPPORTED_SASL_MECHANISM (with the supported mechanisms), after which the connection is closed;
ILLEGAL_SASL_STATE if the client is already authenticated and doesn't need to re-authenticate, or if the
listener doesn't use SASL.

Permission: none.
"""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.sasl_handshake_request import SaslHandshakeRequest
from ottla.protocol.wire.messages.sasl_handshake_response import SaslHandshakeResponse
from ottla.server.core.security.sasl.mechanism import AuthenticationError
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext


def sasl_handshake(
    request: SaslHandshakeRequest, context: RequestContext
) -> SaslHandshakeResponse | Deferred[SaslHandshakeResponse]:
    connection = context.connection
    sasl = context.connection.sasl
    if sasl is None or not sasl.may_start(context.now.mono_ms):
        return SaslHandshakeResponse(error_code=ErrorCode.ILLEGAL_SASL_STATE)

    response = SaslHandshakeResponse(mechanisms=list(sasl.mechanisms))
    if request.mechanism not in sasl.mechanisms:
        response.error_code = ErrorCode.UNSUPPORTED_SASL_MECHANISM
        failure = AuthenticationError(f"Unsupported SASL mechanism {request.mechanism}")
        return context.pipeline.authenticator.refuse(failure, response, connection)

    sasl.start(request.mechanism, context.now.mono_ms, has_headers=context.version >= 1)
    connection.repeated = None
    return response
