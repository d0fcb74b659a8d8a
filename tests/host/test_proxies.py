"""Requests to remote hosts use the proxy from the environment, and local requests bypass it."""

import asyncio
import os
import re
import sys
from collections.abc import Callable, Iterator
from contextlib import aclosing, suppress
from pathlib import Path
from unittest.mock import patch
from urllib.request import proxy_bypass

import pytest

from ottla.client.schemas.rest_client import Login, RegistryClient
from ottla.client.serdes.serde import RegistryError
from ottla.connect import ConnectError, Retry
from ottla.connect.connectors.object_storage.sink import S3SinkConnector
from ottla.host.object_stores.s3 import open_bucket
from ottla.host.ports import StoreUnavailable
from ottla.host.proxies import add_this_machine_to_no_proxy
from ottla.net.provider_endpoint import ProviderEndpoint
from ottla.net.tls.settings import TlsSettings
from ottla.web.http_client import HttpClient
from tests.connect.connectors.http.peers import Reply, WebServer
from tests.support.paths import ROOT

Client = Callable[[str], None]
REMOTE = "http://lab.invalid"


def registry(url: str) -> None:
    with suppress(RegistryError):
        RegistryClient(url, Login("ana", "secret"), TlsSettings(), timeout_s=60).find(1)


def identity_provider(url: str) -> None:
    with suppress(OSError):
        ProviderEndpoint(url).fetch()


def service(url: str) -> None:
    async def call() -> None:
        async with aclosing(HttpClient()) as client:
            await client.call("GET", url, "/", timeout_s=60, headers={})

    asyncio.run(call())


def backup(url: str) -> None:
    store = open_bucket("s3://b", {"endpoint": url, "access_key_id": "a", "secret_access_key": "b"})
    with suppress(StoreUnavailable):
        asyncio.run(store.get("key"))


def sink(url: str) -> None:
    read_as_sink({"store.url": url, "aws.access.key.id": "a", "aws.secret.access.key": "b"})


def redirected_sink(url: str) -> None:
    with WebServer(lambda _: Reply(307, headers={"Location": url})) as first:
        sink(first.url)


def credentials_of_obstore(url: str) -> None:
    os.environ["AWS_METADATA_ENDPOINT"] = url
    read_as_sink({"store.url": REMOTE})


def credentials_of_botocore(url: str) -> None:
    os.environ["AWS_EC2_METADATA_SERVICE_ENDPOINT"] = url
    os.environ["AWS_METADATA_SERVICE_TIMEOUT"] = "60"
    read_as_sink({"store.url": REMOTE, "aws.sts.role.arn": "arn:aws:iam::123456789012:role/ward"})


def read_as_sink(properties: dict[str, str]) -> None:
    store = S3SinkConnector.from_properties({"s3.bucket.name": "b"} | properties).new_store()
    with suppress(ConnectError, Retry):
        asyncio.run(store.get("key"))


CLIENTS = [
    registry,
    identity_provider,
    backup,
    sink,
    redirected_sink,
    credentials_of_obstore,
    credentials_of_botocore,
]
ONE_PER_LIBRARY = [identity_provider, sink]
NAMES = ["LocalHost", "localhost.", "registry.localhost", "registry.localhost."]
IPV4 = ["127.0.0.1", "127.0.0.1.", "127.1", "0.0.0.0"]
IPV6 = ["[::1]", "[0:0:0:0:0:0:0:1]", "[::ffff:127.0.0.1]", "[::]"]
if sys.platform == "linux":  # macOS drops the packets for other addresses of 127.0.0.0/8
    IPV4.append("127.8.9.10")


@pytest.fixture(autouse=True)
def _own_environment(tmp_path: Path) -> Iterator[None]:
    """Hide the user's proxies and AWS credentials, and undo all changes of variables."""
    with patch.dict(os.environ, {"HOME": str(tmp_path)}, clear=True):
        yield


@pytest.fixture
def proxy() -> Iterator[WebServer]:
    with WebServer(lambda _: Reply(403)) as started:
        yield started


@pytest.fixture
def server() -> Iterator[WebServer]:
    with WebServer(lambda _: Reply(403)) as started:
        yield started


@pytest.mark.parametrize("client", [*CLIENTS, service])
def test_localhost_is_called_directly(client: Client, proxy: WebServer, server: WebServer) -> None:
    os.environ["http_proxy"] = proxy.url
    client(f"http://localhost:{server.port}")
    assert proxy.calls == []
    assert server.calls


@pytest.mark.parametrize("client", CLIENTS)
def test_a_remote_host_is_called_through_the_proxy(client: Client, proxy: WebServer) -> None:
    os.environ["http_proxy"] = proxy.url
    client(REMOTE)
    assert proxy.calls[0].path.startswith(REMOTE)


@pytest.mark.parametrize("client", ONE_PER_LIBRARY)
@pytest.mark.parametrize("host", [*NAMES, *IPV4, *IPV6])
def test_every_spelling_of_localhost_bypasses_the_proxy(
    client: Client, host: str, proxy: WebServer, server: WebServer
) -> None:
    os.environ["http_proxy"] = proxy.url
    client(f"http://{host}:{server.port}")
    assert proxy.calls == []


@pytest.mark.parametrize("client", ONE_PER_LIBRARY)
@pytest.mark.parametrize("host", ["localhost.invalid", "notlocalhost", "127.0.0.1.invalid", "192.0.2.1"])
def test_a_host_that_only_resembles_localhost_is_called_through_the_proxy(
    client: Client, host: str, proxy: WebServer
) -> None:
    os.environ["https_proxy"] = proxy.url
    client(f"https://{host}")
    assert proxy.connections


@pytest.mark.parametrize("client", ONE_PER_LIBRARY)
@pytest.mark.parametrize("variable", ["HTTP_PROXY", "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"])
def test_localhost_bypasses_the_proxy_whichever_variable_sets_it(
    client: Client, variable: str, proxy: WebServer
) -> None:
    os.environ[variable] = proxy.url
    client("http://localhost:1")
    client("https://localhost:1")
    assert proxy.connections == []


@pytest.mark.parametrize("client", ONE_PER_LIBRARY)
@pytest.mark.parametrize("variable", ["no_proxy", "NO_PROXY"])
@pytest.mark.parametrize("hosts", ["", "lab.invalid", "*"])
def test_loopback_bypasses_the_proxy_regardless_of_user_exclusions(
    client: Client, variable: str, hosts: str, proxy: WebServer, server: WebServer
) -> None:
    os.environ.update({"http_proxy": proxy.url, variable: hosts})
    client(server.url)
    assert server.calls


@pytest.mark.parametrize("variable", ["no_proxy", "NO_PROXY"])
@pytest.mark.parametrize("hosts", ["lab.invalid", "*"])
def test_existing_proxy_exclusions_are_preserved(variable: str, hosts: str) -> None:
    os.environ.update({"http_proxy": "http://proxy.invalid", variable: hosts})
    add_this_machine_to_no_proxy()
    assert proxy_bypass("lab.invalid")
    assert hosts in os.environ["NO_PROXY"].split(",")


def test_the_environment_is_unchanged_if_no_proxy_is_set() -> None:
    before = dict(os.environ)
    add_this_machine_to_no_proxy()
    assert os.environ == before


def test_each_curl_command_for_localhost_bypasses_the_proxy() -> None:
    patterns = [
        "*.md",
        "*.yaml",
        "docs/**/*.md",
        "examples/**/*.md",
        "examples/**/*.yaml",
        "deploy/**/*.yaml",
    ]
    text = "\n".join(path.read_text("utf-8") for pattern in patterns for path in ROOT.glob(pattern))
    commands = re.findall(r"curl,? [^`\n]*(?:localhost|127\.0\.0\.1)", text)
    assert commands
    assert [command for command in commands if "--noproxy" not in command] == []
