"""Tests for the server side of SASL/PLAIN."""

import pytest

from ottla.net.sasl.jaas import parse_jaas
from ottla.server.core.security.sasl.mechanism import AuthenticationError, Identity
from ottla.server.core.security.sasl.plain import PlainServer, users_of


def test_a_user_logs_in_with_the_right_password() -> None:
    server = PlainServer({"ana": "secret"})
    assert server.respond(b"ana\0ana\0secret") == b""
    assert server.identity == Identity("ana")


@pytest.mark.parametrize(
    ("message", "reason"),
    [
        (b"secret", "Invalid SASL/PLAIN response: expected 3 tokens, got 1"),
        (b"\0a\0b\0c\0d", "Invalid SASL/PLAIN response: expected 3 tokens, got 4"),
        (b"\0\0secret", "Authentication failed: username not specified"),
        (b"\0ana\0", "Authentication failed: password not specified"),
        (b"\0ana\0wrong", "Authentication failed: Invalid username or password"),
        (b"\0eve\0secret", "Authentication failed: Invalid username or password"),
        (
            b"ben\0ana\0secret",
            "Authentication failed: Client requested an authorization id that is different from username",
        ),
    ],
)
def test_invalid_messages_are_rejected_with_the_same_error_text_as_kafka(message: bytes, reason: str) -> None:
    server = PlainServer({"ana": "secret"})
    with pytest.raises(AuthenticationError) as raised:
        server.respond(message)
    assert str(raised.value) == reason
    assert server.identity is None


def test_users_are_read_from_the_login_module_options() -> None:
    module = parse_jaas('PlainLoginModule required username="node" user_node="a" user_ana="b";')
    assert users_of(module) == {"node": "a", "ana": "b"}
