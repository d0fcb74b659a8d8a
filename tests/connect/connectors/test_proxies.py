"""Connectors reach their servers through an HTTP proxy."""

from base64 import b64encode

import pytest

from ottla.connect import ConfigException, ConnectError
from ottla.connect.connectors.http.sink import HttpSink
from ottla.connect.connectors.object_storage.sink import S3SinkConnector
from ottla.testing import SinkDriver
from tests.connect.connectors.http.peers import Reply, WebServer, keys

SERVER = "http://lab.invalid"
PASSWORD = "p@ss/w rd"


def through(proxy: WebServer) -> dict[str, object]:
    address = keys(http_proxy_host="127.0.0.1", http_proxy_port=proxy.port, max_retries=0)
    return address | keys(http_proxy_user="ana", http_proxy_password=PASSWORD)


def assert_was_used(proxy: WebServer) -> None:
    headers = {name.lower(): text for name, text in proxy.calls[0].headers.items()}
    assert proxy.calls[0].path.startswith(SERVER)
    assert headers["proxy-authorization"] == f"Basic {b64encode(f'ana:{PASSWORD}'.encode()).decode()}"


def test_a_request_goes_through_the_proxy() -> None:
    with WebServer() as proxy, SinkDriver(HttpSink, through(proxy) | {"http.api.url": SERVER}) as driver:
        driver.write({"resourceType": "Patient"})
    assert_was_used(proxy)


def test_a_bucket_is_reached_through_the_proxy() -> None:
    with WebServer(lambda _: Reply(403)) as proxy:
        config = keys(s3_bucket_name="b", store_url=SERVER, aws_access_key_id="a", aws_secret_access_key="b")
        config |= keys(s3_proxy_url=proxy.url, s3_proxy_user="ana", s3_proxy_password=PASSWORD)
        with pytest.raises(ConnectError):
            SinkDriver(S3SinkConnector, config, timeout_ms=60_000)
    assert_was_used(proxy)


def test_the_error_includes_the_status_when_a_proxy_rejects_a_tunnel() -> None:
    with (
        WebServer() as proxy,
        SinkDriver(
            HttpSink, through(proxy) | keys(http_api_url="https://lab.invalid", ssl_enabled=True)
        ) as driver,
        pytest.raises(ConnectError, match="the proxy returned 501"),
    ):
        driver.write(1)


@pytest.mark.parametrize(
    "named", [{"http_proxy_host": "a:private@b"}, {"http_proxy_password": "private"}, {"ssl_enabled": True}]
)
def test_settings_that_would_leave_a_request_unprotected_are_rejected(named: dict[str, object]) -> None:
    with pytest.raises(ConfigException) as caught:
        SinkDriver(HttpSink, keys(http_api_url=SERVER, **named))
    assert "private" not in str(caught.value)
