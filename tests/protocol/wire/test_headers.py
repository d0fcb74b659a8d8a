"""Headers are flexible if their API is, except for the client id and ApiVersions responses."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.protocol.wire.headers import (
    put_request_header,
    read_header,
    read_response_header,
    request_header_version,
    response_header_version,
)
from ottla.protocol.wire.index import BY_KEY
from ottla.protocol.wire.messages.request_header import RequestHeader
from ottla.protocol.wire.messages.response_header import ResponseHeader
from ottla.protocol.wire.primitives import ProtocolError, UnsupportedVersion

HEARTBEAT, API_VERSIONS = 12, 18


keys = st.sampled_from(sorted(BY_KEY))
correlation_ids = st.integers(-(2**31), 2**31 - 1)


@settings(deadline=None)
@given(keys, st.integers(0, 20), correlation_ids, st.none() | st.text("aé"))
def test_a_request_header_survives_encoding_and_decoding(
    key: int, version: int, correlation_id: int, client_id: str | None
) -> None:
    out = bytearray()
    put_request_header(out, key, version, correlation_id, client_id)
    assert read_header(bytes(out) + b"body") == (key, version, correlation_id, client_id, len(out))


@pytest.mark.parametrize("version", [3, 4])
def test_a_request_header_matches_the_kafka_definition(version: int) -> None:
    ours, generated = bytearray(), bytearray()
    put_request_header(ours, HEARTBEAT, version, 7, "me")
    header = RequestHeader(
        request_api_key=HEARTBEAT, request_api_version=version, correlation_id=7, client_id="me"
    )
    header.write(generated, request_header_version(HEARTBEAT, version))
    assert ours == generated


@pytest.mark.parametrize("version", [0, 1])
def test_a_response_header_matches_the_kafka_definition(version: int) -> None:
    generated = bytearray()
    ResponseHeader(correlation_id=7).write(generated, version)
    assert read_response_header(bytes(generated), version) == (7, len(generated))


def test_the_header_version_depends_on_whether_the_api_version_is_flexible() -> None:
    assert request_header_version(HEARTBEAT, 3) == 1
    assert request_header_version(HEARTBEAT, 4) == 2
    assert response_header_version(HEARTBEAT, 3) == 0
    assert response_header_version(HEARTBEAT, 4) == 1


def test_api_versions_responses_always_have_header_version_0() -> None:
    assert request_header_version(API_VERSIONS, 4) == 2
    assert response_header_version(API_VERSIONS, 4) == 0


def test_unknown_tags_in_a_request_header_are_skipped() -> None:
    out = bytearray()
    put_request_header(out, HEARTBEAT, 4, 7, "me")
    tagged = bytes(out[:-1]) + b"\x01\x05\x02ab"
    assert read_header(tagged + b"body").body_at == len(tagged)


def test_an_unknown_api_key_is_named_in_the_error() -> None:
    with pytest.raises(UnsupportedVersion, match="4711"):
        read_header(b"\x12\x67\x00\x00\x00\x00\x00\x01\xff\xff")
    with pytest.raises(UnsupportedVersion, match="4711"):
        response_header_version(4711, 0)


@pytest.mark.parametrize("client_id", ["me", None])
def test_an_incomplete_header_is_rejected(client_id: str | None) -> None:
    out = bytearray()
    put_request_header(out, HEARTBEAT, 4, 7, client_id)
    for size in range(len(out)):
        with pytest.raises(ProtocolError):
            read_header(bytes(out[:size]))


def test_invalid_utf8_in_a_client_id_is_replaced() -> None:
    assert read_header(b"\x00\x0c\x00\x00\x00\x00\x00\x01\x00\x01\xff").client_id == "\ufffd"
