"""Tests for access token validation."""

import hmac
import json
import time
from base64 import urlsafe_b64encode
from typing import Any

import pytest
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from ottla.server.core.security.access_tokens import AccessTokens, TokenRules
from ottla.server.core.security.sasl.mechanism import AuthenticationError, AuthenticationRefused
from ottla.server.core.security.sasl.oauth_bearer import InvalidToken, OauthBearerServer
from tests.support.identity_provider import AUDIENCE, ISSUER, KEY_ID, IdentityProvider
from tests.support.secured import unsigned_token

PROVIDER = IdentityProvider()
NOW_S = int(time.time())


def tokens(**rules: Any) -> AccessTokens:
    given = {"expected_issuer": ISSUER, "expected_audience": (AUDIENCE,), **rules}
    keys = {KEY_ID: PROVIDER.public_key}
    return AccessTokens(TokenRules(**given), lambda key_id: keys.get(key_id or ""), lambda: NOW_S * 1000)


def test_a_token_determines_the_user_and_the_session_expiry() -> None:
    identity = tokens().validate(PROVIDER.new_token(exp=NOW_S + 60))
    assert (identity.user, identity.expires_ms) == ("ana", (NOW_S + 60) * 1000)


@pytest.mark.parametrize(
    ("claims", "reason"),
    [
        ({"exp": None}, "exp"),
        ({"iat": None}, "iat"),
        ({"iss": "https://other.example"}, "issuer"),
        ({"iss": None}, "iss"),
        ({"aud": "other"}, "Audience"),
        ({"aud": None}, "aud"),
        ({"exp": NOW_S - 31}, "expired"),
        ({"exp": float("nan")}, "not a valid time"),
        ({"exp": 1e17}, "not a valid time"),
        ({"nbf": NOW_S + 60}, "not valid yet"),
        ({"sub": None}, "does not contain a user name"),
        ({"sub": " "}, "does not contain a user name"),
        ({"key_id": "other"}, "has no key"),
    ],
)
def test_tokens_with_invalid_claims_are_rejected(claims: dict[str, Any], reason: str) -> None:
    with pytest.raises(InvalidToken, match=reason):
        tokens().validate(PROVIDER.new_token(**claims))


def test_small_clock_skew_is_tolerated() -> None:
    assert tokens().validate(PROVIDER.new_token(exp=NOW_S - 29))


def test_a_token_from_another_provider_is_rejected() -> None:
    with pytest.raises(InvalidToken, match="Signature verification failed"):
        tokens().validate(IdentityProvider().new_token())


def test_an_unsigned_token_is_rejected() -> None:
    with pytest.raises(InvalidToken):
        tokens().validate(unsigned_token())


def test_a_token_signed_with_the_public_key_is_rejected() -> None:
    """The key is public, so anyone could make such a token."""
    public = PROVIDER.public_key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)
    _, payload, _ = PROVIDER.new_token().split(".")
    header = urlsafe_b64encode(json.dumps({"alg": "HS256", "kid": KEY_ID}).encode()).rstrip(b"=").decode()
    signed = f"{header}.{payload}"
    signature = urlsafe_b64encode(hmac.digest(public, signed.encode(), "sha256")).rstrip(b"=").decode()
    with pytest.raises(InvalidToken):
        tokens().validate(f"{signed}.{signature}")


def test_the_subject_claim_name_is_configurable() -> None:
    assert tokens(sub_claim_name="email").validate(PROVIDER.new_token(email="a@b.c")).user == "a@b.c"


def server() -> OauthBearerServer:
    return OauthBearerServer(tokens().validate)


def test_a_client_logs_in_with_a_token() -> None:
    started = server()
    assert started.respond(f"n,,\x01auth=Bearer {PROVIDER.new_token()}\x01\x01".encode()) == b""
    assert started.identity is not None
    assert started.identity.user == "ana"


def test_an_invalid_token_is_rejected_after_the_client_acknowledges_the_error() -> None:
    started = server()
    with pytest.raises(AuthenticationRefused, match="invalid_token"):
        started.respond(b"n,,\x01auth=Bearer x.y.z\x01\x01")
    with pytest.raises(AuthenticationError, match="invalid_token") as refusal:
        started.respond(b"\x01")
    assert "DecodeError" in refusal.value.detail
    assert started.identity is None


@pytest.mark.parametrize("message", [b"", b"\x01", b"n,,\x01\x01", b"n,,\x01auth=Basic x\x01\x01"])
def test_malformed_messages_are_rejected(message: bytes) -> None:
    with pytest.raises(AuthenticationError):
        server().respond(message)


def test_a_client_cannot_impersonate_another_user() -> None:
    with pytest.raises(AuthenticationError, match="different from the token's principal name"):
        server().respond(f"n,a=ben,\x01auth=Bearer {PROVIDER.new_token()}\x01\x01".encode())


def test_a_huge_token_is_rejected_before_it_is_parsed() -> None:
    assert tokens().validate(PROVIDER.new_token(groups="g" * 70_000))
    with pytest.raises(InvalidToken, match="longer than 100000 characters"):
        tokens().validate(PROVIDER.new_token(groups="g" * 80_000))
