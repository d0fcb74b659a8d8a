"""Tests for the client side of the SASL mechanisms."""

import pytest

from ottla.net.sasl.oauth_bearer import OauthBearer
from ottla.net.sasl.plain import Plain
from ottla.net.sasl.scram import Scram

NONCE = "rOprNGfwEbeRWgbNEkqO"
SERVER_NONCE = f"{NONCE}%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"


def a_scram(username: str = "user") -> Scram:
    return Scram("SCRAM-SHA-256", username, "pencil", NONCE)


def first_challenge(nonce: str = SERVER_NONCE, iterations: int = 4_096) -> bytes:
    return f"r={nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i={iterations}".encode()


def test_scram_messages_match_the_example_in_rfc_7677() -> None:
    scram = a_scram()
    assert scram.first() == f"n,,n=user,r={NONCE}".encode()
    proof = b"dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
    assert scram.respond(first_challenge()) == f"c=biws,r={SERVER_NONCE},p=".encode() + proof
    assert scram.respond(b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=") is None


def test_scram_escapes_the_separators_in_a_user_name() -> None:
    assert a_scram("a=b,c").first() == f"n,,n=a=3Db=2Cc,r={NONCE}".encode()


@pytest.mark.parametrize(
    ("challenge", "message"),
    [
        (first_challenge(nonce="another"), "nonce from a different authentication"),
        (first_challenge(nonce=NONCE), "nonce from a different authentication"),
        (first_challenge(iterations=1), "requested 1 iterations"),
        (first_challenge(iterations=2**31), "requested 2147483648 iterations"),
        (b"r=x", "invalid SCRAM message"),
        (b"\xff", "invalid SCRAM message"),
        (b"nothing", "invalid SCRAM message"),
    ],
)
def test_scram_does_not_respond_to_a_node_that_violates_the_protocol(challenge: bytes, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        a_scram().respond(challenge)


def test_scram_does_not_trust_a_node_that_does_not_know_the_password() -> None:
    scram = a_scram()
    scram.respond(first_challenge())
    with pytest.raises(ValueError, match="the node does not know the password"):
        scram.respond(b"v=AAAA")


def test_plain_sends_user_name_and_password() -> None:
    assert Plain("ana", "secret").first() == b"\0ana\0secret"


def test_a_token_rejection_is_acknowledged() -> None:
    bearer = OauthBearer("abc")
    assert bearer.first() == b"n,,\x01auth=Bearer abc\x01\x01"
    assert bearer.respond(b'{"status":"invalid_token"}') == b"\x01"
    assert bearer.respond(b"") is None
