"""Tests for the request handling that all services share."""

import asyncio
import socket
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from urllib.parse import urlsplit

import pytest

from ottla.web import connections
from ottla.web.listeners import Listener
from ottla.web.messages import Request, Response
from ottla.web.routes import Route
from ottla.web.server import serve_http
from ottla.web.service import Service
from tests.support.http_calls import call
from tests.web.serving import service_at


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    with service_at(body_bytes_max=100_000, allowed_origins=["https://portal.example"]) as found:
        yield found


def connect(url: str) -> socket.socket:
    return socket.create_connection(("127.0.0.1", urlsplit(url).port or 0), timeout=60)


def test_path_segments_are_decoded_and_a_trailing_slash_is_optional(url: str) -> None:
    assert call(f"{url}/echo/a%2F%C3%B1/").body == {"word": "a/ñ"}


def test_errors_are_returned_as_json(url: str) -> None:
    assert call(f"{url}/nothing").body == {"error_code": 404, "message": "HTTP 404 Not Found"}
    assert call(f"{url}/echo", "PUT").status == 405


@pytest.mark.parametrize("body", [b"{", b"\xff", b"NaN", b"1e999", b'"\\ud800"', b"[" * 50_000, b"1" * 5_000])
def test_a_non_json_body_is_a_bad_request(url: str, body: bytes) -> None:
    assert call(f"{url}/echo", "POST", body).status == 400


def test_an_oversized_body_is_rejected(url: str) -> None:
    assert call(f"{url}/echo", "POST", "x" * 100_000).status == 413


def test_expect_100_continue_is_supported(url: str) -> None:
    with connect(url) as client:
        client.sendall(
            b"POST /echo HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n"
        )
        assert client.recv(100).startswith(b"HTTP/1.1 100")
        client.sendall(b"1")
        assert client.recv(100).startswith(b"HTTP/1.1 200")


def test_failures_and_malformed_requests_do_not_leak_their_content(
    url: str, caplog: pytest.LogCaptureFixture
) -> None:
    answer = call(f"{url}/fail/patient")
    with connect(url) as client:
        client.sendall(b"GET /patient \0 HTTP/9\r\n\r\n")
        client.recv(100)
    assert answer.status == 500
    assert "KeyError" in caplog.text
    assert "patient" not in caplog.text + answer.body["message"]


def test_a_foreign_host_header_is_rejected(url: str) -> None:
    assert call(f"{url}/public", headers={"Host": "evil.example:80"}).status == 403
    assert call(f"{url}/public", headers={"Host": "[::1]:80"}).status == 200


def test_only_same_origin_and_allowed_origin_requests_are_accepted(url: str) -> None:
    for origin, status in {
        url: 200,
        "https://portal.example": 200,
        "https://evil.example": 403,
        "null": 403,
    }.items():
        assert call(f"{url}/echo", "POST", 1, headers={"Origin": origin}).status == status


def test_an_allowed_origin_passes_preflight_but_cannot_use_other_methods(url: str) -> None:
    origin = {"Origin": "https://portal.example"}
    assert (
        call(f"{url}/echo", "OPTIONS", headers=origin).headers["Access-Control-Allow-Origin"]
        == origin["Origin"]
    )
    assert call(f"{url}/echo", "DELETE", headers=origin).status == 403


def test_all_paths_begin_with_the_base_path() -> None:
    with service_at(base_path="/base") as url:
        assert [call(f"{url}{path}/public").status for path in ("/base", "", "/based")] == [200, 404, 404]


def test_a_hanging_request_times_out() -> None:
    with service_at(timeout_s=0.01) as url:
        assert call(f"{url}/hang").body == {"error_code": 500, "message": "Request timed out"}


def test_a_client_that_never_finishes_its_headers_is_disconnected() -> None:
    with service_at(idle_s=0.2) as url, connect(url) as client:
        client.sendall(b"GET /public HTTP/1.1\r\n")
        assert client.recv(1) == b""


def test_idle_connections_are_evicted_to_make_room_for_a_request(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connections, "CONNECTIONS_MAX", 3)
    with service_at() as url, ExitStack() as stack:
        idle = [stack.enter_context(connect(url)) for _ in range(3)]
        assert call(f"{url}/public").status == 200
        assert idle[0].recv(1) == b""


def start_upload(url: str, size: int) -> socket.socket:
    """Return a connection for whose body the service waits."""
    client = connect(url)
    client.sendall(
        b"POST /echo HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n" % size
    )
    assert client.recv(100).startswith(b"HTTP/1.1 100")
    return client


def test_a_stalled_upload_is_evicted_before_an_older_active_one(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(connections, "CONNECTIONS_MAX", 2)
    with service_at() as url, start_upload(url, 2) as older, start_upload(url, 2) as stalled:
        older.sendall(b"[")
        assert call(f"{url}/public").status == 200
        assert stalled.recv(1) == b""
        older.sendall(b"]")
        assert older.recv(100).startswith(b"HTTP/1.1 200")


def test_a_stalled_body_is_evicted_to_make_room_for_maximum_size_bodies(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(connections, "BODIES_BYTES_MAX", 10)
    with service_at() as url, start_upload(url, 2) as stalled:
        stalled.sendall(b"[")
        assert [call(f"{url}/echo", "POST", b"1234567890").body for _ in range(2)] == [1234567890] * 2
        assert stalled.recv(1) == b""


def test_unterminated_headers_are_limited_in_size() -> None:
    with service_at(idle_s=3_600) as url, connect(url) as client, suppress(ConnectionError):
        client.sendall(b"GET /public HTTP/1.1\r\n" + b"Padding: %b\r\n" % (b"x" * 30_000) * 3)
        assert client.recv(1) == b""


def test_pipelined_requests_have_a_size_limit() -> None:
    request = b"GET /hang HTTP/1.1\r\nHost: localhost\r\nPadding: %b\r\n\r\n" % (b"x" * 30_000)
    with service_at(idle_s=3_600) as url, connect(url) as client, suppress(ConnectionError):
        client.sendall(request * 10)
        assert client.recv(1) == b""


def test_pipelined_requests_are_all_served_but_do_not_delay_another_client() -> None:
    served = []
    all_served = asyncio.Event()

    async def record(request: Request) -> Response:
        served.append(request.parts["name"])
        if len(served) == 31:
            all_served.set()
        return Response(204)

    async def run() -> None:
        service = Service(name="The service", listeners=[Listener("http", "127.0.0.1", 0)])
        async with serve_http(service, [Route("GET", "/{name}", record)]) as (listener,):
            with connect(listener.url) as greedy, connect(listener.url) as other:
                greedy.sendall(b"GET /greedy HTTP/1.1\r\nHost: localhost\r\n\r\n" * 30)
                other.sendall(b"GET /other HTTP/1.1\r\nHost: localhost\r\n\r\n")
                await all_served.wait()

    asyncio.run(asyncio.wait_for(run(), 60))
    assert served[-1] == "greedy"


def test_a_long_token_is_accepted_together_with_a_long_cookie(url: str) -> None:
    assert (
        call(f"{url}/public", headers=dict.fromkeys(["Authorization", "Cookie"], "x" * 32_000)).status == 200
    )


def test_a_service_exposed_without_authentication_logs_a_warning(caplog: pytest.LogCaptureFixture) -> None:
    with service_at(host="0.0.0.0"):
        assert "is open to other machines without TLS and authentication" in caplog.text


def test_cross_site_image_requests_are_blocked_but_links_can_be_followed(url: str) -> None:
    image = {"Sec-Fetch-Site": "cross-site"}
    link, typed = image | {"Sec-Fetch-User": "?1"}, {"Sec-Fetch-Site": "none"}
    assert [call(f"{url}/public", headers=each).status for each in (image, link, typed)] == [403, 200, 200]
