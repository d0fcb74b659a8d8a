"""The kinds of hostile clients, and how they send their requests."""

import asyncio
import ssl
from contextlib import suppress
from random import Random
from typing import Final, NamedTuple

from ottla.net.tls.contexts import client_context
from ottla.net.tls.settings import TlsSettings
from ottla.protocol.wire.messages.sasl_authenticate_request import SaslAuthenticateRequest
from ottla.protocol.wire.messages.sasl_handshake_request import SaslHandshakeRequest
from tests.support.odd_certificates import Holder, common_name, random_name
from tests.system.fuzz.extremes import Extreme, frame_of
from tests.system.fuzz.listeners import (
    BEFORE_LOGIN,
    BROKER,
    CONTROLLER_WITHOUT_PERMISSIONS,
    TLS,
    password_of,
)

AUTHORITY: Final = Holder(common_name(b"authority"), is_authority=True)
"""The nodes trust the certificates that it signs."""
_LOG_BYTES_MAX: Final = 1_000_000


class Client(NamedTuple):
    """A kind of hostile client, and the harm that it may do."""

    name: str
    listener: str
    user: str | None
    elements: tuple[int, ...]
    """Sizes of requests just below the limits for this client."""
    wait_ms_max: int | None = 100
    """None for an administrator, who may also use any amount of memory."""
    log_bytes_per_minute_max: int | None = _LOG_BYTES_MAX

    @property
    def is_at_controller(self) -> bool:
        return self.listener == CONTROLLER_WITHOUT_PERMISSIONS


WITHOUT_LOGIN: Final = Client("without-login", BEFORE_LOGIN, None, (950,))
WITHOUT_PERMISSIONS: Final = Client("without-permissions", BEFORE_LOGIN, "eve", (950, 20_900))
WITH_CERTIFICATES: Final = Client("with-certificates", TLS, None, (950,))
"""It has a new generated certificate for each connection, and no permissions."""
AT_THE_CONTROLLER: Final = Client("at-the-controller", CONTROLLER_WITHOUT_PERMISSIONS, "eve", (950, 20_900))
READER_AND_WRITER: Final = Client("reader-and-writer", BEFORE_LOGIN, "bob", (950, 9_900, 29_900), 500, None)
ADMINISTRATOR: Final = Client("administrator", BROKER, None, (950, 199_000), None, None)
CLIENTS: Final = (
    WITHOUT_LOGIN,
    WITHOUT_PERMISSIONS,
    WITH_CERTIFICATES,
    AT_THE_CONTROLLER,
    READER_AND_WRITER,
    ADMINISTRATOR,
)


async def send(client: Client, port: int, extreme: Extreme, timeout_s: float) -> None:
    """Connect, log in, send the requests, and read responses until the node disconnects or the time is over.

    Raises OSError or EOFError if the client can't log in.
    """
    tls = _generated_identity(Random(extreme.frames)) if client.listener == TLS else None
    reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=tls)
    try:
        if client.user is not None:
            writer.write(frame_of("sasl_handshake", 1, SaslHandshakeRequest(mechanism="PLAIN")))
            login = SaslAuthenticateRequest(auth_bytes=password_of(client.user))
            writer.write(frame_of("sasl_authenticate", 1, login))
            await _skip_responses(reader, 2)
        writer.write(extreme.frames)
        with suppress(OSError, EOFError):
            await asyncio.wait_for(_skip_responses(reader, extreme.requests), timeout_s)
    finally:
        writer.transport.abort()
        with suppress(OSError):
            await writer.wait_closed()


async def _skip_responses(reader: asyncio.StreamReader, count: int) -> None:
    for _ in range(count):
        await reader.readexactly(int.from_bytes(await reader.readexactly(4), "big"))


def _generated_identity(random: Random) -> ssl.SSLContext:
    holder = Holder(random_name(random), AUTHORITY, has_null_parameter=random.random() < 0.5)
    return client_context(
        TlsSettings(
            keystore_key=holder.key_pem,
            keystore_certificate_chain=holder.certificate,
            truststore_certificates=AUTHORITY.certificate,
            endpoint_identification_algorithm="",
        )
    )
