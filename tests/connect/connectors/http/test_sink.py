"""Tests for HttpSinkConnector."""

import time
from collections.abc import Iterator
from urllib.parse import parse_qsl

import aiohttp
import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from ottla.connect import ConfigException, ConnectError
from ottla.connect.connectors.http import client
from ottla.connect.connectors.http.sink import HttpSink
from ottla.testing import SinkDriver
from tests.connect.connectors.http.peers import Call, Reply, WebServer, keys


@pytest.fixture
def server() -> Iterator[WebServer]:
    with WebServer() as running:
        yield running


def sink(server: WebServer, path: str = "/", **named: object) -> SinkDriver:
    defaults = keys(http_api_url=server.url + path, retry_backoff_ms=0, errors_tolerance="all")
    return SinkDriver(HttpSink, defaults | keys(**named))


@pytest.mark.parametrize(
    ("named", "bodies"),
    [
        ({}, [b'{"a":1}', b"b"]),
        ({"request_body_format": "json"}, [b'[{"a":1}]', b'["b"]']),
        ({"request_body_format": "json", "batch_json_as_array": False}, [b'{"a":1}', b'"b"']),
        ({"request_body_format": "json", "batch_max_size": 9}, [b'[{"a":1},"b"]']),
        ({"batch_max_size": 9, "batch_prefix": "<", "batch_separator": "\\n"}, [b'<{"a":1}\nb']),
    ],
)
def test_the_body_uses_the_configured_format(
    server: WebServer, named: dict[str, object], bodies: list[bytes]
) -> None:
    with sink(server, "/", behavior_on_null_values="ignore", **named) as driver:
        driver.write({"a": 1}, None, "b")
    assert [each.body for each in server.calls] == bodies


@pytest.mark.parametrize("number", [b"1.50", b"0.12345678901234567890", b"1E+999"])
def test_a_decimal_number_keeps_its_digits(server: WebServer, number: bytes) -> None:
    with sink(server) as driver:
        driver.write(b'{"a":[%b]}' % number)
    assert server.calls[0].body == b'{"a":[%b]}' % number


def test_a_value_in_the_url_cannot_change_the_path(server: WebServer) -> None:
    with sink(server, "/${topic}/${key}?bed=${bed.id}", behavior_on_null_values="delete") as driver:
        driver.write({"bed": {"id": "1&x"}}, {}, key="../a b")
        driver.write({"bed": {"id": 1}}, key="..")
    assert ([each.path for each in server.calls], driver.failed_offsets) == (
        ["/test/..%2Fa%20b?bed=1%26x"],
        [1, 2],
    )


def test_a_null_value_is_not_dropped_by_default(server: WebServer) -> None:
    with sink(server, errors_tolerance="none") as driver:
        driver.write("a", key="7")
        with pytest.raises(ConnectError, match=r"behavior\.on\.null\.values"):
            driver.write(None, key="7")
    assert [each.body for each in server.calls] == [b"a"]


def test_a_null_value_can_send_a_delete_request(server: WebServer) -> None:
    server.answer = lambda _: Reply(404)
    with sink(server, "/${key}", behavior_on_null_values="delete") as driver:
        driver.write(None, key="7")
    assert ([each[:2] for each in server.calls], driver.failed_offsets) == ([("DELETE", "/7")], [])


@pytest.mark.parametrize(
    ("status", "sent", "wrong"), [(503, b"1223", []), (429, b"1223", []), (400, b"123", [1])]
)
def test_only_the_failed_request_is_retried(
    server: WebServer, status: int, sent: bytes, wrong: list[int]
) -> None:
    server.answer = lambda _: Reply(status if len(server.calls) == 2 else 200)
    with sink(server) as driver:
        driver.write(1, 2, 3)
    assert (b"".join(each.body for each in server.calls), driver.failed_offsets) == (sent, wrong)


def test_an_invalid_record_does_not_fail_its_whole_batch(server: WebServer) -> None:
    server.answer = lambda call: Reply(422 if b"4" in call.body else 200)
    with sink(server, batch_max_size=2) as driver:
        driver.write(1, 2, 3, 4, 5)
    assert ([each.body for each in server.calls], driver.failed_offsets) == (
        [b"1,2", b"3,4", b"3", b"4", b"5"],
        [3],
    )


@pytest.mark.parametrize("status", [301, 401, 403, 404, 405, 500])
def test_a_configuration_error_creates_no_dead_letter_and_leaks_no_data(
    server: WebServer, status: int
) -> None:
    server.answer = lambda _: Reply(status, b"private")
    with (
        sink(server, "/private", max_retries=1) as driver,
        pytest.raises(ConnectError, match=str(status)) as caught,
    ):
        driver.write("private")
    assert "private" not in str(caught.value)


def test_requests_respect_the_rate_limit(server: WebServer) -> None:
    with sink(server, max_requests_per_second=50) as driver:
        began_s = time.monotonic()
        driver.write(1, 2, 3, 4)
        assert time.monotonic() - began_s >= 0.059


def test_no_request_is_sent_before_retry_after_elapses(server: WebServer) -> None:
    server.answer = lambda _: Reply(429, headers={"Retry-After": "60"})
    config = keys(http_api_url=server.url, retry_backoff_ms=0)
    with SinkDriver(HttpSink, config, timeout_ms=60_000) as driver:
        driver._timeout_s = 0.3  # only the write should time out
        with pytest.raises(TimeoutError):
            driver.write(1)
        driver._timeout_s = 60
    assert len(server.calls) <= 1


def test_a_token_is_reused_until_the_server_rejects_it(server: WebServer) -> None:
    tokens = iter(b"12")

    def answer(call: Call) -> Reply:
        if call.path == "/token":
            assert (call.headers["Authorization"], call.body) == (
                "Basic YTpi",
                b"grant_type=client_credentials",
            )
            return Reply(body=b'{"access_token": "%c", "expires_in": 600}' % next(tokens))
        return Reply(401 if (call.body, call.headers["Authorization"]) == (b"3", "Bearer 1") else 200)

    server.answer = answer
    login = {"oauth2_token_url": f"{server.url}/token", "oauth2_client_id": "a", "oauth2_client_secret": "b"}
    with sink(server, "/", auth_type="OAUTH2", headers="content-type: a/b", **login) as driver:
        driver.write(1, 2, 3)
    assert [each.path for each in server.calls] == ["/token", "/", "/", "/", "/token", "/"]
    assert server.calls[-1].headers["Content-Type"] == "a/b"


@pytest.mark.integration
@pytest.mark.parametrize("status", [400, 503])
def test_a_token_outlives_a_failed_renewal_until_it_expires(
    server: WebServer, status: int, monkeypatch
) -> None:
    granted = Reply(body=b'{"access_token": "1", "expires_in": 600}')
    server.answer = lambda call: (
        granted if len(server.calls) == 1 else Reply(status if call.path == "/token" else 200)
    )
    login = {"oauth2_token_url": f"{server.url}/token", "oauth2_client_id": "a", "oauth2_client_secret": "b"}
    now_s = 0
    monkeypatch.setattr(client, "_now_s", lambda: now_s)

    with sink(server, "/", auth_type="OAUTH2", max_retries=0, **login) as driver:
        driver.write(1)
        now_s = 500
        driver.write(2, 3)
        assert [call.path for call in server.calls] == ["/token", "/", "/token", "/", "/"]
        now_s = 610
        with pytest.raises(ConnectError, match="without a token"):
            driver.write(4)


@pytest.mark.integration
def test_only_the_configured_timeout_ends_a_request(server: WebServer, monkeypatch) -> None:
    monkeypatch.setattr(aiohttp.client, "DEFAULT_TIMEOUT", aiohttp.ClientTimeout(total=1e-9))
    with sink(server, "/", max_retries=0) as driver:
        driver.write(1)
    assert len(server.calls) == 1


@pytest.mark.integration
@pytest.mark.parametrize("algorithm", ["RS384", "ES384"])
@pytest.mark.parametrize("audience", [None, "https://login.example"])
def test_a_signed_assertion_is_exchanged_for_a_token(
    server: WebServer, algorithm: str, audience: str | None
) -> None:
    key = (
        rsa.generate_private_key(65_537, 2_048)
        if algorithm == "RS384"
        else ec.generate_private_key(ec.SECP384R1())
    )
    pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
    server.answer = lambda _: Reply(body=b'{"access_token": "t"}')
    login = {
        "oauth2_token_url": f"{server.url}/token",
        "oauth2_client_id": "ward",
        "oauth2_client_key_id": "1",
    }
    login |= {"oauth2_assertion_audience": audience} if audience else {}
    with sink(
        server, "/", auth_type="OAUTH2", oauth2_client_key=pem, oauth2_audience="fhir", **login
    ) as driver:
        driver.write(1)
    request, call = server.calls
    form = dict(parse_qsl(request.body.decode()))
    assertion = form.pop("client_assertion")
    claims = jwt.decode(
        assertion, key.public_key(), [algorithm], audience=audience or f"{server.url}/token", issuer="ward"
    )
    assert (claims["sub"], jwt.get_unverified_header(assertion)["kid"]) == ("ward", "1")
    assert claims["jti"]
    assert claims["exp"] - claims["iat"] <= 300
    assert form == {
        "grant_type": "client_credentials",
        "audience": "fhir",
        "client_assertion_type": "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
    }
    assert ("Authorization" in request.headers, call.headers["Authorization"]) == (False, "Bearer t")


@pytest.mark.parametrize(
    "named",
    [
        {"auth_type": "OAUTH2", "oauth2_token_url": "http://a", "oauth2_client_id": "a"},
        {
            "auth_type": "OAUTH2",
            "oauth2_token_url": "http://a",
            "oauth2_client_id": "a",
            "oauth2_client_key": "private",
        },
        {"oauth2_client_secret": "private"},
        {"http_api_url": "http://a:private@b/"},
        {"http_api_url": "file:///private"},
        {"http_api_url": "http://${key}/"},
        {"sensitive_headers": "private"},
        {"auth_type": "BASIC"},
        {"bearer_token": "private"},
        {"headers": "Content-Encoding:gzip"},
    ],
)
def test_invalid_settings_are_rejected_without_leaking_secrets(named: dict[str, object]) -> None:
    with pytest.raises(ConfigException) as caught:
        SinkDriver(HttpSink, keys(http_api_url="http://a/") | keys(**named))
    assert "private" not in str(caught.value)


@pytest.mark.parametrize(
    "reply",
    [Reply(200, b"ok", {"Content-Encoding": "gzip"}), Reply(200, b"", {"Set-Cookie": "a" * 20_000})],
    ids=["broken body", "long header"],
)
def test_a_successful_request_is_not_repeated(server: WebServer, reply: Reply) -> None:
    server.answer = lambda _: reply if len(server.calls) == 1 else Reply()
    with sink(server) as driver:
        driver.write("a", "b")
    assert [each.body for each in server.calls] == [b"a", b"b"]


def test_a_token_that_is_not_a_valid_header_value_is_rejected(server: WebServer) -> None:
    with pytest.raises(ConfigException, match="ASCII"), sink(server, auth_type="BEARER", bearer_token="a\nb"):
        pass
