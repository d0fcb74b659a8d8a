"""Tests that a client can't do more than its authentication allows, however it sends its requests."""

import asyncio
import json
import time
from contextlib import suppress
from pathlib import Path

import pytest

from ottla.protocol.wire.headers import put_request_header
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.metadata_request import MetadataRequest
from ottla.protocol.wire.messages.sasl_authenticate_request import SaslAuthenticateRequest
from ottla.protocol.wire.messages.sasl_handshake_request import SaslHandshakeRequest
from tests.server.requests.node_with_logins import node_with_logins
from tests.support.identity_provider import IdentityProvider, allowing

PROVIDER = IdentityProvider()


def _request(key: int, version: int, request: Message) -> bytes:
    frame = bytearray()
    put_request_header(frame, key, version, 1, "client")
    request.write(frame, version)
    return bytes(frame)


def _handshake(version: int) -> bytes:
    return _request(17, version, SaslHandshakeRequest(mechanism="OAUTHBEARER"))


def _message(token: str) -> bytes:
    return f"n,,\x01auth=Bearer {token}\x01\x01".encode()


def _login(token: str) -> list[bytes]:
    return [_handshake(1), _request(36, 2, SaslAuthenticateRequest(auth_bytes=_message(token)))]


@pytest.fixture
def settings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    keys = tmp_path / "keys.json"
    monkeypatch.setenv("KAFKA_OPTS", allowing(keys))
    given = {"sasl.enabled.mechanisms": "OAUTHBEARER", "ottla.audit.log.file": str(tmp_path / "audit.log")}
    return given | PROVIDER.properties(keys)


async def _count_responses(settings: dict[str, str], frames: list[bytes]) -> int:
    """Send all frames at once, and return how many get a response."""
    async with node_with_logins(settings) as port:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"".join(len(frame).to_bytes(4) + frame for frame in frames))
        count = 0
        with suppress(asyncio.IncompleteReadError, ConnectionResetError):
            while count < len(frames):
                await reader.readexactly(int.from_bytes(await reader.readexactly(4)))
                count += 1
        writer.transport.abort()
        return count


@pytest.mark.interpreted
@pytest.mark.parametrize(("valid_s", "responses"), [(600, 3), (-1, 2)])
def test_a_request_pipelined_with_the_login_is_served_only_if_the_credentials_are_still_valid(
    valid_s: int, responses: int, settings: dict[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ottla.server.network.connection.SLICE_S", 60)
    login = _login(PROVIDER.new_token(exp=int(time.time()) + valid_s))
    frames = [*login, _request(3, 9, MetadataRequest(topics=[]))]
    assert asyncio.run(_count_responses(settings, frames)) == responses


def test_headerless_messages_count_towards_the_pre_login_request_limit(settings: dict[str, str]) -> None:
    frames = [_handshake(0), *[_message("a.b.c")] * 20]
    assert asyncio.run(_count_responses(settings, frames)) == 10


def test_the_audit_log_records_a_name_that_is_not_valid_unicode(settings: dict[str, str]) -> None:
    assert asyncio.run(_count_responses(settings, _login(PROVIDER.new_token(sub="\ud800")))) == 2
    lines = Path(settings["ottla.audit.log.file"]).read_text().splitlines()
    assert "User:\ud800" in [json.loads(line).get("principal") for line in lines]
