"""Tests that the audit log records delegation token changes and every rejected access token."""

import asyncio
import json
from pathlib import Path
from typing import Any

import pytest

from ottla.protocol.wire.messages.create_delegation_token_request import CreateDelegationTokenRequest
from ottla.protocol.wire.messages.expire_delegation_token_request import ExpireDelegationTokenRequest
from ottla.protocol.wire.messages.renew_delegation_token_request import RenewDelegationTokenRequest
from ottla.protocol.wire.messages.sasl_authenticate_request import SaslAuthenticateRequest
from ottla.protocol.wire.messages.sasl_handshake_request import SaslHandshakeRequest
from tests.server.requests.node_with_logins import connection, node_with_logins
from tests.support.identity_provider import IdentityProvider, allowing


def _events(file: Path, kind: str) -> list[dict[str, Any]]:
    return [event for event in map(json.loads, file.read_text().splitlines()) if event["event"] == kind]


def test_delegation_token_creation_renewal_and_expiry_are_logged(tmp_path: Path) -> None:
    file = tmp_path / "audit.log"
    settings = {"ottla.audit.log.file": str(file), "delegation.token.secret.key": "key"}

    async def run() -> str:
        async with node_with_logins(settings) as port, connection(port, "secret") as ana:
            token = await ana.request(CreateDelegationTokenRequest(max_lifetime_ms=-1))
            await ana.request(RenewDelegationTokenRequest(hmac=token.hmac, renew_period_ms=60_000))
            await ana.request(ExpireDelegationTokenRequest(hmac=token.hmac, expiry_time_period_ms=-1))
            return str(token.token_id)

    token_id = asyncio.run(run())
    assert [(each["principal"], each["request"], each["name"]) for each in _events(file, "changed")] == [
        ("User:ana", f"{verb}DelegationToken", token_id) for verb in ("Create", "Renew", "Expire")
    ]


@pytest.mark.parametrize("is_acknowledged", [False, True])
def test_a_rejected_access_token_is_logged_once_even_if_the_client_abandons_the_login(
    is_acknowledged: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file, keys, provider = tmp_path / "audit.log", tmp_path / "keys.json", IdentityProvider()
    monkeypatch.setenv("KAFKA_OPTS", allowing(keys))
    settings = {"ottla.audit.log.file": str(file), "sasl.enabled.mechanisms": "OAUTHBEARER"}
    message = f"n,,\x01auth=Bearer {provider.new_token(aud='other')}\x01\x01".encode()

    async def run() -> None:
        async with node_with_logins(settings | provider.properties(keys)) as port, connection(port) as client:
            await client.request(SaslHandshakeRequest(mechanism="OAUTHBEARER"))
            refusal = await client.request(SaslAuthenticateRequest(auth_bytes=message))
            assert (refusal.error_code, bytes(refusal.auth_bytes)) == (0, b'{"status":"invalid_token"}')
            if is_acknowledged:
                assert (await client.request(SaslAuthenticateRequest(auth_bytes=b"\x01"))).error_code

    asyncio.run(run())
    assert [event["mechanism"] for event in _events(file, "failed login")] == ["OAUTHBEARER"]


def test_repeated_token_renewals_do_not_flood_the_log(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ottla.server.requests.audit_log._LINES_PER_HOUR_MAX", 3)
    file = tmp_path / "audit.log"
    settings = {"ottla.audit.log.file": str(file), "delegation.token.secret.key": "key"}

    async def run() -> None:
        async with node_with_logins(settings) as port, connection(port, "secret") as ana:
            token = await ana.request(CreateDelegationTokenRequest(max_lifetime_ms=-1))
            for minutes in range(1, 10):
                renewal = RenewDelegationTokenRequest(hmac=token.hmac, renew_period_ms=minutes * 60_000)
                await ana.request(renewal)

    asyncio.run(run())
    assert len(_events(file, "changed")) <= 2 * 3  # a new hour may have begun
