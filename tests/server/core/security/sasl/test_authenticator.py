"""Tests for the SASL authentication state machine."""

import pytest

from ottla.server.core.security.sasl.authenticator import EnabledMechanism, SaslServerAuthenticator
from ottla.server.core.security.sasl.mechanism import AuthenticationError, Identity
from ottla.server.core.security.sasl.plain import PlainServer

PASSWORDS = {"ana": "secret", "ben": "secret"}
ANA, BEN = b"\0ana\0secret", b"\0ben\0secret"


class ExpiringServer(PlainServer):
    """Credentials that are valid until wall-clock time 5,000."""

    def respond(self, message: bytes) -> bytes:
        response = super().respond(message)
        self.identity = Identity("ana", expires_ms=5_000)
        return response


def new_login(session_max_ms: int = 0) -> SaslServerAuthenticator:
    return SaslServerAuthenticator(
        {
            "PLAIN": EnabledMechanism(lambda: PlainServer(PASSWORDS), session_max_ms),
            "OTHER": EnabledMechanism(lambda: PlainServer(PASSWORDS), session_max_ms),
            "EXPIRING": EnabledMechanism(lambda: ExpiringServer(PASSWORDS), session_max_ms),
        }
    )


def log_in(
    login: SaslServerAuthenticator, mechanism: str = "PLAIN", message: bytes = ANA, mono_ms: int = 0
) -> int | None:
    login.start(mechanism, mono_ms, has_headers=True)
    return login.respond(message, wall_ms=1_000).session_ms


def test_a_session_opens_when_the_client_has_proved_its_identity() -> None:
    login = new_login()
    assert not login.is_open
    assert log_in(login) is None
    assert login.is_open


def test_a_session_without_a_time_limit_cannot_reauthenticate() -> None:
    login = new_login()
    log_in(login)
    assert not login.may_start(mono_ms=10**9)


def test_connections_max_reauth_ms_limits_the_session_lifetime() -> None:
    assert log_in(new_login(session_max_ms=7_000)) == 7_000


def test_a_session_ends_when_its_credentials_expire() -> None:
    assert log_in(new_login(), "EXPIRING") == 4_000
    assert log_in(new_login(session_max_ms=3_000), "EXPIRING") == 3_000


def test_an_expired_session_stays_closed_until_the_next_login() -> None:
    login = new_login(session_max_ms=7_000)
    log_in(login)
    login.expire()
    assert not login.is_open
    log_in(login)
    assert login.is_open


def test_reauthentication_is_limited_to_once_per_second() -> None:
    login = new_login(session_max_ms=7_000)
    log_in(login)
    log_in(login, mono_ms=5_000)
    assert not login.may_start(mono_ms=5_999)
    assert login.may_start(mono_ms=6_000)


def test_another_user_cannot_take_over_a_session() -> None:
    login = new_login(session_max_ms=7_000)
    log_in(login)
    with pytest.raises(AuthenticationError) as raised:
        log_in(login, message=BEN)
    assert str(raised.value) == "Cannot change principals during re-authentication from User.ana: User.ben"
    assert not login.is_open


def test_reauthentication_must_use_the_same_mechanism() -> None:
    login = new_login(session_max_ms=7_000)
    log_in(login)
    with pytest.raises(AuthenticationError) as raised:
        log_in(login, "OTHER")
    assert str(raised.value) == (
        "SASL mechanism 'OTHER' requested by client is not supported for re-authentication of mechanism "
        "'PLAIN'"
    )
