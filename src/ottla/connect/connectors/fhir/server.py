"""A client for a FHIR server's REST API."""

from collections.abc import Container
from contextlib import suppress
from decimal import Decimal
from http import HTTPStatus
from typing import Any, Final, NamedTuple

from ottla.config.config_exception import ConfigException
from ottla.config.settings import setting
from ottla.connect.api.errors import DataError, Retry
from ottla.connect.connectors.fhir.resources import Resource, format_issue_codes
from ottla.connect.connectors.http.client import Client, server_time_s
from ottla.connect.connectors.http.client_config import ClientConfig
from ottla.connect.connectors.http.urls import Url, parse_url
from ottla.connect.converters.json.syntax import read_json

GONE: Final = (404, 410)
_JSON: Final = "application/fhir+json"
_READING: Final = {"Accept": _JSON, "Cache-Control": "no-cache", "Prefer": "handling=strict"}
"""Headers that bypass HAPI's search cache, and make servers reject unsupported parameters."""


class ServerConfig(ClientConfig):
    """Settings shared by the connectors that call a FHIR server."""

    fhir_url: str = setting(syntax="URL", importance="HIGH")
    """The server's base URL, such as `https://fhir.example/r4`."""

    def __post_init__(self) -> None:
        super().__post_init__()
        if "?" in self.base_url().target:
            raise ConfigException("fhir.url must not have a query.")

    def base_url(self) -> Url:
        return parse_url("fhir.url", self.fhir_url)


class FhirResponse(NamedTuple):
    """A response from the FHIR server."""

    status: int
    resource: Resource
    """The parsed response body. Empty if the body is not a JSON object."""
    time_s: float
    """When the response was sent, according to the server's clock."""

    def describe(self) -> str:
        return f"The FHIR server returned {self.status}{format_issue_codes(self.resource)}."


class Server:
    """A client for one FHIR server. Failed requests raise Retry or ConnectError."""

    def __init__(self, config: ServerConfig, task_count: int) -> None:
        url = config.base_url()
        self._client = Client(config, url.origin, task_count)
        self._base = url.target.removesuffix("/")

    async def get(self, url: str, *, expected: Container[int] = ()) -> FhirResponse:
        """Send a request. `url` is relative to the base URL, or to the origin if it starts with a slash."""
        target = url if url.startswith("/") else f"{self._base}/{url}".removesuffix("/") or "/"
        response = await self._client.call("GET", target, _READING, expected=expected)

        value: Any = None
        with suppress(DataError, RecursionError):
            # Parse leniently, so that one malformed string doesn't fail the whole page.
            value = read_json(response.body, Decimal)

        if response.status < HTTPStatus.MULTIPLE_CHOICES and response.body.strip() and value is None:
            raise Retry("The response is not JSON. It may have come from a proxy. Check fhir.url.")
        return FhirResponse(
            response.status, value if isinstance(value, dict) else {}, server_time_s(response)
        )

    async def aclose(self) -> None:
        await self._client.aclose()
