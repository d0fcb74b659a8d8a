"""The REST client that the `ottla connect` subcommands use to call a worker."""

import asyncio
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import aclosing, asynccontextmanager, suppress
from http import HTTPStatus
from typing import Any
from urllib.parse import urlsplit

import click

from ottla.cli.targets.addresses import CONNECT
from ottla.cli.targets.http_access import HttpEndpoint, endpoint_options
from ottla.client import Admin
from ottla.client.configuring.properties import client_properties
from ottla.client.connecting.cluster import cluster_of
from ottla.config.config_exception import ConfigException
from ottla.operations.apply.change import ApplyRefused
from ottla.ottla_command import ottla_command
from ottla.web.errors import HttpError
from ottla.web.http_client import HttpClient, PeerUnreachable, own_authorization
from ottla.web.rest_client import RestClient, UnexpectedResponse
from ottla.web.tls import peer_context, tls_settings
from ottla.web.users import Credentials

worker_options = endpoint_options(CONNECT, is_change=True)
"""Shared options for the commands that change connectors."""
_TIMEOUT_S = 100
"""The HTTP timeout, which is longer than a worker takes to handle any request."""


class WorkerClient:
    """A client for one worker's REST API, authenticated with the user's credentials."""

    def __init__(self, url: str, peers: HttpClient, login: dict[str, str]) -> None:
        self._url = url
        self._client = RestClient([url], peers, login)

    async def call(self, method: str, path: str, body: object = None) -> Any:
        """Send a request and return the decoded JSON response. Raises ApplyRefused or PeerUnreachable."""
        try:
            return await self._client.call(method, path, body, timeout_s=_TIMEOUT_S)
        except HttpError as error:
            if error.status == HTTPStatus.UNAUTHORIZED:
                raise ApplyRefused(
                    "The worker requires valid credentials. Pass them with --user or --command-config."
                ) from None
            if error.status == HTTPStatus.NOT_FOUND and path.startswith("/ottla/overview"):
                raise ApplyRefused(f"The program at {self._url} is not an Ottla worker.") from None
            raise ApplyRefused(str(error)) from None
        except UnexpectedResponse:
            raise ApplyRefused(f"The program at {self._url} is not a Connect worker.") from None


def run_with_client(endpoint: HttpEndpoint, work: Callable[[WorkerClient], Awaitable[int]]) -> int:
    """Run `work` and return its exit code. If it fails, print the reason and return 1."""
    try:
        return asyncio.run(_run(endpoint, work))
    except PeerUnreachable as error:
        start = ottla_command("connect", "start")
        sys.stderr.write(f"{error}\nTo start a worker: {start}\nTo use a different one, use --connect.\n")
    except (ApplyRefused, ConfigException) as error:
        sys.stderr.write(f"ottla connect: {error}\n")
    return 1


async def _run(endpoint: HttpEndpoint, work: Callable[[WorkerClient], Awaitable[int]]) -> int:
    async with worker_client(endpoint) as client:
        return await work(client)


@asynccontextmanager
async def worker_client(endpoint: HttpEndpoint) -> AsyncIterator[WorkerClient]:
    properties = endpoint.target.properties()
    url = _url(endpoint.url)
    login = await _login(endpoint, properties)
    async with aclosing(
        HttpClient(peer_context(tls_settings(properties, "")), allows_plain=not login)
    ) as peers:
        yield WorkerClient(url, peers, login)


def _url(text: str) -> str:
    with suppress(ValueError):
        url = urlsplit(text)
        if url.scheme in ("http", "https") and url.hostname and url.port != 0 and "@" not in url.netloc:
            return url.geturl()
    raise click.UsageError(
        "A URL must have the form http://HOST:PORT or https://HOST:PORT. To log in, use --user."
    )


async def _login(endpoint: HttpEndpoint, properties: dict[str, str]) -> dict[str, str]:
    if endpoint.user:
        return {"Authorization": Credentials(endpoint.user, endpoint.password()).authorization or ""}
    if "SASL" not in properties.get("security.protocol", "").upper():
        return {}
    try:
        return await own_authorization(cluster_of(Admin(properties=client_properties(properties))).settings)
    except (ValueError, TypeError) as error:
        raise ApplyRefused(str(error)) from None
