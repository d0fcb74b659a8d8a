"""Tests for the port that serves `/metrics`, `/health` and `/ready`."""

import socket
from contextlib import ExitStack, suppress

import pytest

from ottla.config.config_exception import ConfigException
from ottla.net.probes.connections import CONNECTIONS_MAX
from ottla.server.config.broker_checks import metrics_listener
from ottla.server.config.broker_values import BrokerValues
from tests.support.scraping import Scrape, get


def connect(address: str) -> socket.socket:
    host, port = address.split(":")
    return socket.create_connection((host, int(port)), timeout=60)


def read_all(connection: socket.socket) -> bytes:
    received = b""
    with suppress(ConnectionResetError):
        while more := connection.recv(1 << 16):
            received += more
    return received


def test_a_running_node_is_healthy_and_ready(address: str) -> None:
    assert get(address, "/health") == (200, "The node is running.\n")
    assert get(address, "/ready") == (200, "The node is ready.\n")
    assert Scrape(address)("ottla_node_ready") == 1


@pytest.mark.parametrize(
    ("sent", "status", "end"),
    [
        (b"GET / HTTP/1.1\r\n\r\n", 404, b"/metrics, /health and /ready.\n"),
        (b"GET /ready/?verbose HTTP/1.0\r\n\r\n", 200, b"ready.\n"),
        (b"HEAD /metrics HTTP/1.1\r\n\r\n", 200, b"\r\n\r\n"),
        (b"POST /metrics HTTP/1.1\r\n\r\n", 405, b"Use GET.\n"),
        (b"GET /metrics HTTP/1.1\r\nHost: localhost.evil.example\r\n\r\n", 403, b"in the address.\n"),
        (b"\x16\x03\xff\x00", 400, b"plain HTTP/1.1.\n"),
        (b"GET /ready HTTP/1.1\n\n", 400, b"plain HTTP/1.1.\n"),
        (b"GET /ready HTTP/1.1\r\n" + b"a: b\r\n" * 1_500, 400, b"plain HTTP/1.1.\n"),
        (b"GET /" + b"a" * 9_000, 400, b"plain HTTP/1.1.\n"),
    ],
    ids=[
        "unknown path",
        "query",
        "HEAD",
        "POST",
        "foreign host",
        "TLS",
        "bare LF",
        "many headers",
        "endless",
    ],
)
def test_each_request_gets_the_expected_response(address: str, sent: bytes, status: int, end: bytes) -> None:
    with connect(address) as connection:
        connection.sendall(sent)
        response = read_all(connection)
    assert response.startswith(b"HTTP/1.1 %d " % status)
    assert response.endswith(end)


def test_idle_clients_are_evicted_to_make_room_for_a_scrape(address: str) -> None:
    with ExitStack() as stack:
        silent = [stack.enter_context(connect(address)) for _ in range(CONNECTIONS_MAX)]
        assert get(address, "/metrics")[0] == 200
        assert read_all(silent[0]) == b""


def test_a_client_disconnect_does_not_fail_a_shared_scrape(address: str) -> None:
    with connect(address) as staying:
        with connect(address) as leaving:
            for each in (leaving, staying):
                each.sendall(b"GET /metrics HTTP/1.1\r\n\r\n")
        assert b"\nottla_node_ready 1\n" in read_all(staying)


@pytest.mark.parametrize(
    ("text", "expected"),
    [("", None), (":1", ("", 1)), ("[::1]:9404", ("::1", 9404)), ("http://node-1:9404", ("node-1", 9404))],
)
def test_the_listener_is_parsed_as_host_and_port(text: str, expected: object) -> None:
    assert metrics_listener(BrokerValues({"ottla.metrics.listener": text})) == expected


@pytest.mark.parametrize("text", ["9404", "host:", ":0", ":65536", "https://host:9404", "a:1,b:2"])
def test_an_invalid_listener_is_rejected_with_an_example(text: str) -> None:
    with pytest.raises(ConfigException, match="such as localhost:9404"):
        metrics_listener(BrokerValues({"ottla.metrics.listener": text}))
