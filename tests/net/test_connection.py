"""Tests for client connections: API version negotiation and matching responses to requests."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.net.connection import OPENED, REOPEN, ClientConnection
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.api_versions_response import ApiVersion, ApiVersionsResponse
from ottla.protocol.wire.messages.create_topics_request import CreateTopicsRequest
from ottla.protocol.wire.messages.heartbeat_request import HeartbeatRequest
from ottla.protocol.wire.messages.heartbeat_response import HeartbeatResponse
from ottla.protocol.wire.primitives import ProtocolError, Reader, UnsupportedVersion

HEARTBEAT, CREATE_TOPICS, API_VERSIONS = 12, 19, 18


def serves(**versions: tuple[int, int]) -> ApiVersionsResponse:
    keys = {"heartbeat": HEARTBEAT, "create_topics": CREATE_TOPICS, "api_versions": API_VERSIONS}
    return ApiVersionsResponse(
        api_keys=[
            ApiVersion(api_key=keys[name], min_version=low, max_version=high)
            for name, (low, high) in versions.items()
        ]
    )


def frame(correlation: int, response: ApiVersionsResponse | HeartbeatResponse, version: int) -> bytes:
    """Encode a response like a node."""
    body = bytearray(correlation.to_bytes(4, "big"))
    if isinstance(response, HeartbeatResponse) and version >= 4:
        body.append(0)  # tagged fields of the header, which ApiVersions responses never have
    response.write(body, version)
    return len(body).to_bytes(4, "big") + bytes(body)


def opened(**versions: tuple[int, int]) -> ClientConnection:
    connection = ClientConnection("me")
    connection.encode_api_versions_request()
    ((token, _),) = connection.receive(frame(0, serves(**(versions or {"heartbeat": (0, 4)})), 4))
    assert token is OPENED
    return connection


def test_the_first_request_is_api_versions() -> None:
    source = Reader(ClientConnection("me").encode_api_versions_request())
    assert source.int32() == source.remaining
    assert (source.int16(), source.int16(), source.int32()) == (API_VERSIONS, 4, 0)


def test_api_versions_is_retried_with_a_version_that_the_node_supports() -> None:
    connection = ClientConnection("me")
    connection.encode_api_versions_request()
    response = serves(api_versions=(0, 2))
    response.error_code = ErrorCode.UNSUPPORTED_VERSION
    ((token, version),) = connection.receive(frame(0, response, 0))
    assert token is REOPEN
    assert version == 2
    connection.encode_api_versions_request(version)
    ((token, _),) = connection.receive(frame(1, serves(heartbeat=(0, 1)), 2))
    assert token is OPENED
    assert connection.versions == {HEARTBEAT: (0, 1)}


def test_requests_use_the_highest_common_version() -> None:
    assert opened(heartbeat=(0, 2)).version_of(HeartbeatRequest) == 2
    assert opened(heartbeat=(0, 99)).version_of(HeartbeatRequest) == 4


def test_an_api_that_the_node_does_not_support_is_an_error() -> None:
    connection = opened(heartbeat=(0, 4), create_topics=(90, 99))
    with pytest.raises(UnsupportedVersion, match="The node does not support any version of CREATE_TOPICS"):
        connection.request(CreateTopicsRequest(), "token")
    with pytest.raises(UnsupportedVersion, match="The node does not support CREATE_TOPICS"):
        opened().request(CreateTopicsRequest(), "token")


@given(st.integers(1, 200), st.sampled_from([3, 4]))
def test_responses_match_their_request_tokens_regardless_of_how_data_is_split(
    piece: int, version: int
) -> None:
    connection = opened()
    for token in ("a", "b", "c"):
        connection.request(HeartbeatRequest(group_id="g"), token, version)
    assert connection.in_flight == 3
    data = b"".join(frame(1 + at, HeartbeatResponse(error_code=at), version) for at in range(3))
    received = []
    for at in range(0, len(data), piece):
        received += connection.receive(data[at : at + piece])
    assert [(token, response.error_code) for token, response in received] == [("a", 0), ("b", 1), ("c", 2)]
    assert connection.in_flight == 0


@given(st.integers(5, 11), st.integers(1, 200))
def test_the_rest_of_a_response_can_be_received_into_its_own_buffer(first: int, piece: int) -> None:
    connection = opened()
    connection.request(HeartbeatRequest(group_id="g"), "a", 4)
    data = frame(1, HeartbeatResponse(error_code=27), 4)
    received = connection.receive(data[:first])
    while (missing := connection.partial_frame) is not None:
        size = min(piece, len(missing))
        missing[:size] = data[len(data) - len(missing) :][:size]
        received += connection.fill_partial_frame(size)
    assert [(token, response.error_code) for token, response in received] == [("a", 27)]


def test_a_request_that_expects_no_response_is_not_matched_to_one() -> None:
    connection = opened()
    connection.request(HeartbeatRequest(group_id="g"), "first")
    connection.request(HeartbeatRequest(group_id="g"), None)
    connection.expect_no_response()
    assert connection.in_flight == 1


def test_a_response_without_a_request_is_an_error() -> None:
    with pytest.raises(ProtocolError, match="a response without a request"):
        opened().receive(frame(1, HeartbeatResponse(), 4))


def test_a_response_with_a_wrong_correlation_id_is_an_error() -> None:
    connection = opened()
    connection.request(HeartbeatRequest(group_id="g"), "token")
    with pytest.raises(ProtocolError, match="a response with correlation id 7 instead of 1"):
        connection.receive(frame(7, HeartbeatResponse(), 4))


def test_an_invalid_size_is_an_error() -> None:
    with pytest.raises(ProtocolError, match="a response of -1 bytes"):
        opened().receive(b"\xff\xff\xff\xff")
