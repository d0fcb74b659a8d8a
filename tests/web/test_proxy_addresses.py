"""Tests that every HTTP service can take client addresses from a trusted proxy."""

from base64 import b64encode
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import pytest

from ottla.config.config_exception import ConfigException
from ottla.connect.config.worker_config import WorkerConfig
from ottla.registry.config import RegistryConfig
from ottla.web.config import ServiceConfig
from ottla.web.setup import http_service
from tests.web.serving import service_at

pytestmark = pytest.mark.parametrize("config", [WorkerConfig, RegistryConfig])


def log_in(url: str, password: bytes, address: str) -> int:
    headers = {"Authorization": f"Basic {b64encode(b'ana:' + password).decode()}", "X-Forwarded-For": address}
    with closing(HTTPConnection(url.removeprefix("http://"))) as connection:
        connection.request("GET", "/echo/a", headers=headers)
        return connection.getresponse().status


@pytest.mark.parametrize(("proxies", "status"), [("127.0.0.0/8", 200), ("192.0.2.1", 429)])
def test_lockouts_apply_per_client_address_only_behind_a_trusted_proxy(
    config: type[ServiceConfig], proxies: str, status: int, tmp_path: Path
) -> None:
    users = tmp_path / "users"
    users.write_text("ana: secret\n")
    service = http_service(config.of({"proxy.addresses": proxies, "rest.password.file": str(users)}))
    with service_at(authenticator=service.authenticator, proxies=service.proxies) as url:
        assert 429 in [log_in(url, b"wrong%d" % attempt, "10.0.0.1") for attempt in range(8)]
        assert log_in(url, b"secret", "10.0.0.2") == status


def test_a_host_name_is_rejected_as_a_proxy_address(config: type[ServiceConfig]) -> None:
    with pytest.raises(ConfigException, match="IPv4 or IPv6 network"):
        config.of({"proxy.addresses": "nginx"})
