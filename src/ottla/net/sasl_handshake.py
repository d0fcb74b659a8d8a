"""Authenticates a connection using SaslHandshake and SaslAuthenticate requests."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from ottla.net.connection_security import authentication_failed
from ottla.net.sasl.mechanism import SaslClient
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.sasl_authenticate_request import SaslAuthenticateRequest
from ottla.protocol.wire.messages.sasl_handshake_request import SaslHandshakeRequest


async def authenticate(request: Callable[[Message], Awaitable[Any]], mechanism: SaslClient) -> int:
    """Authenticate a connection, and return the session lifetime in ms, or 0 if it is unlimited.

    `request` must send a request on the connection and return its response. Raises AuthenticationFailed or
    Disconnected.
    """
    handshake = await request(SaslHandshakeRequest(mechanism=mechanism.name))
    if handshake.error_code:
        text = f"The node does not support {mechanism.name}. It supports: {', '.join(handshake.mechanisms)}"
        raise authentication_failed(text)

    message: bytes | None = mechanism.first()
    while message is not None:
        response = await request(SaslAuthenticateRequest(auth_bytes=message))
        if response.error_code:
            raise authentication_failed(response.error_message or "Authentication failed")
        try:
            message = await asyncio.to_thread(mechanism.respond, response.auth_bytes)
        except ValueError as error:
            raise authentication_failed(f"Authentication failed: {error}") from error

    lifetime_ms: int = response.session_lifetime_ms
    return lifetime_ms
