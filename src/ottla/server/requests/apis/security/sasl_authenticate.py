"""SaslAuthenticate (key 36): exchange one SASL token (KIP-152).

Versions: v1 also returns the session's lifetime (KIP-368).

Errors: SASL_AUTHENTICATION_FAILED, after which the connection is closed; ILLEGAL_SASL_STATE if the client is
already authenticated, or if the listener doesn't use SASL.

Permission: none.
"""

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.sasl_authenticate_request import SaslAuthenticateRequest
from ottla.protocol.wire.messages.sasl_authenticate_response import SaslAuthenticateResponse
from ottla.server.core.security.sasl.mechanism import AuthenticationError
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext


def sasl_authenticate(
    request: SaslAuthenticateRequest, context: RequestContext
) -> SaslAuthenticateResponse | Deferred[SaslAuthenticateResponse]:
    connection = context.connection
    authenticator = context.pipeline.authenticator
    if connection.sasl is None or not connection.sasl.is_started:
        raise ApiError(
            ErrorCode.ILLEGAL_SASL_STATE, "SaslAuthenticate request received after successful authentication"
        )

    try:
        step = authenticator.respond(request.auth_bytes, connection)
    except AuthenticationError as failure:
        response = SaslAuthenticateResponse(
            error_code=ErrorCode.SASL_AUTHENTICATION_FAILED, error_message=str(failure)
        )
        return authenticator.refuse(failure, response, connection)

    return SaslAuthenticateResponse(
        error_message=None, auth_bytes=step.response, session_lifetime_ms=step.session_ms or 0
    )
