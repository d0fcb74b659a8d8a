"""Authentication requests. The listeners in these tests don't use authentication, so they reject all of
them."""

from ottla.protocol.wire.messages.sasl_authenticate_request import SaslAuthenticateRequest
from ottla.protocol.wire.messages.sasl_handshake_request import SaslHandshakeRequest
from tests.system.differential.every.resources import Examples, Resources


def sasl_handshake(resources: Resources) -> Examples:
    return Examples(*(SaslHandshakeRequest(mechanism=name) for name in ("PLAIN", "", "none")))


def sasl_authenticate(resources: Resources) -> Examples:
    messages = b"\0user\0password", b"", b"\xff"
    return Examples(*(SaslAuthenticateRequest(auth_bytes=message) for message in messages))
