"""Tests for the GSSAPI messages that follow the ticket (RFC 4752 §3.2)."""

import pytest

from ottla.server.core.security.sasl.gssapi import GssapiServer
from ottla.server.core.security.sasl.mechanism import AuthenticationError, Identity


class ValidTicket:
    """A ticket of `ana@REALM`, whose signatures are a prefix."""

    client: str | None = None

    def accept(self, message: bytes) -> bytes:
        self.client = "ana@REALM"
        return b"mutual"

    def sign(self, message: bytes) -> bytes:
        return b"signed:" + message

    def verify(self, message: bytes) -> bytes:
        if not message.startswith(b"signed:"):
            raise ValueError("Invalid signature")
        return message.removeprefix(b"signed:")


def server_with_ticket() -> GssapiServer:
    server = GssapiServer(ValidTicket(), lambda principal: principal.partition("@")[0])
    assert server.respond(b"ticket") == b"mutual"
    assert server.respond(b"") == b"signed:\x01\0\0\0"
    return server


def test_a_client_with_a_ticket_logs_in() -> None:
    server = server_with_ticket()
    assert server.identity is None
    assert server.respond(b"signed:\x01\0\0\0") == b""
    assert server.identity == Identity("ana")


@pytest.mark.parametrize("message", [b"\x01\0\0\0", b"signed:\x04\0\0\0", b"signed:", b""])
def test_an_unsigned_or_unsupported_security_layer_choice_is_rejected(message: bytes) -> None:
    server = server_with_ticket()
    with pytest.raises(AuthenticationError):
        server.respond(message)
    assert server.identity is None
