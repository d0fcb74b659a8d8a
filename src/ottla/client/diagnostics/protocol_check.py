"""Diagnoses why a client can't use a listener: encryption, certificates or authentication."""

import asyncio
import ssl
from typing import Final, NamedTuple

from ottla.client.connecting.security import NoToken, security_of
from ottla.client.core.settings import ClientSettings
from ottla.client.runtime.ports import current_ports
from ottla.net.channel import Channel, Disconnected, ResponseTimedOut
from ottla.net.resolver import resolve
from ottla.protocol.errors import AuthenticationFailed
from ottla.protocol.wire.messages.sasl_handshake_request import SaslHandshakeRequest

LISTENERS: Final = "Is the node running, and is it listening on this port?"
SLOW: Final = "The node is running, but it is slow. Try again, or check its machine's load."
_NAMES = "Use a host name listed in the node's certificate, or create a certificate for this name."
_INVALID_CREDENTIALS = (
    "The user name or the password is wrong, or the user has no password for this sasl.mechanism."
)
_ADVICE: Final = {
    "expired": "Create a new certificate for the node: ottla certificates --help",
    "not yet valid": "Check the clocks on the node and on this machine.",
    "mismatch": _NAMES,
    "not valid for": _NAMES,
    "not trusted": "Set ssl.truststore.location to the certificate of the authority that signed it.",
    "does not support": "Set sasl.mechanism to one of these.",
    "invalid_token": "The access token has expired or is for another cluster. See the node's log.",
    "invalid credentials": _INVALID_CREDENTIALS,
    "Invalid username or password": _INVALID_CREDENTIALS,
}
"""Advice for the user, keyed by a substring of the error message. The first match wins."""


class Finding(NamedTuple):
    """A problem with a listener or with the client's settings, and advice on how to fix it."""

    what: str
    advice: str


async def find_problem(host: str, port: int, settings: ClientSettings, timeout_s: float) -> Finding | None:
    """Return why the client can't connect, even though the port is open.

    Returns None if the client can connect.
    """
    security = security_of(settings, current_ports().entropy)
    channel = Channel(host, port, "connection-check", security=security)
    is_open = False
    try:
        await channel.open(timeout_s)
        is_open = True
        mechanisms = (
            [] if security.authenticate is not None else await _required_mechanisms(channel, timeout_s)
        )
    except AuthenticationFailed as error:
        advice = [advice for part, advice in _ADVICE.items() if part in str(error)]
        return Finding(f"it rejected the connection: {error}", advice[0] if advice else "")
    except Disconnected as error:
        if isinstance(error.__cause__, NoToken):
            return Finding(
                f"the client couldn't obtain a token: {error.__cause__}", "Check the identity provider."
            )
        if isinstance(error, ResponseTimedOut) and is_open:
            return Finding(f"the request SaslHandshake timed out after {timeout_s:g} s", SLOW)
        if isinstance(error, ResponseTimedOut):
            return Finding("it accepts connections, but does not respond", LISTENERS)
        return await _explain_disconnection(host, port, settings, timeout_s)
    finally:
        channel.abort()

    if not mechanisms:
        return None
    protocol = "SASL_SSL" if security.tls is not None else "SASL_PLAINTEXT"
    return Finding(
        "it requires authentication",
        f"Set security.protocol={protocol}, and sasl.mechanism to one of: {', '.join(mechanisms)}.",
    )


async def _required_mechanisms(channel: Channel, timeout_s: float) -> list[str]:
    """Return the listener's SASL mechanisms, or [] if it doesn't require authentication."""
    response = await channel.request(SaslHandshakeRequest(mechanism=""), timeout_s=timeout_s)
    mechanisms: list[str] = response.mechanisms
    return mechanisms


async def _explain_disconnection(host: str, port: int, settings: ClientSettings, timeout_s: float) -> Finding:
    accepts_any, accepts_older = [
        await _accepts_tls(host, port, version, timeout_s)
        for version in (ssl.TLSVersion.TLSv1_3, ssl.TLSVersion.TLSv1_2)
    ]

    if settings.security_protocol.endswith("SSL"):
        if accepts_any and not accepts_older:
            # With TLS 1.3, a node just closes the connection if the client doesn't send a certificate.
            return Finding(
                "it uses TLS, but requires a client certificate",
                "Set ssl.keystore.location to a private key and a certificate that the node trusts.",
            )
        return Finding("it does not use TLS, or uses a version that this client doesn't support", LISTENERS)

    if accepts_any or accepts_older:
        return Finding("it uses TLS", "Set security.protocol=SSL (or SASL_SSL) for the client.")
    return Finding("it does not use the Kafka protocol", LISTENERS)


async def _accepts_tls(host: str, port: int, version: ssl.TLSVersion, timeout_s: float) -> bool:
    """Return whether the node completes a handshake in this TLS version, ignoring its certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # skip loading CAs, which would block the event loop
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.minimum_version = context.maximum_version = version

    try:
        async with asyncio.timeout(timeout_s):
            await resolve(host)  # so that a hung lookup can't tie up the event loop's executor
            _, writer = await asyncio.open_connection(host, port, ssl=context)
    except (OSError, TimeoutError):
        return False

    writer.transport.abort()  # `close` would wait for the node, possibly outliving the event loop
    return True
