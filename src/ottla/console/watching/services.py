"""Calls Kafka Connect and the schema registry on a user's behalf."""

import asyncio
from functools import cached_property
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final, TypeVar
from urllib.parse import quote

import msgspec

from ottla.console.config import ConsoleConfig
from ottla.net.listening import is_private
from ottla.overview.records.decoding.registered import Schemas
from ottla.overview.text import Text
from ottla.web.errors import HttpError
from ottla.web.http_client import HttpClient, PeerUnreachable
from ottla.web.rest_client import RestClient, UnexpectedResponse
from ottla.web.tls import peer_context, tls_settings
from ottla.web.users import Credentials

if TYPE_CHECKING:
    from ottla.client.schemas import SchemaRegistry

Result = TypeVar("Result")
_TIMEOUT_S: Final = 5
_CHANGE_TIMEOUT_S: Final = 60
_REBALANCE_BACKOFFS_S: Final = (0.2, 0.5, 1, 2, 2)
_RESPONSE_BYTES_MAX: Final = 2**26


class RestService:
    """A REST client for Connect or the schema registry.

    It authenticates with `basic.auth.user.info` if that is set, and otherwise with the user's own
    credentials. The user's password is never sent to another machine without TLS.
    """

    def __init__(self, config: ConsoleConfig, prefix: str, user: Credentials | None) -> None:
        self.urls: list[str] = getattr(config, f"{prefix}url".replace(".", "_"))
        """The service's URLs, or an empty list if it isn't configured."""
        self.has_responded = False
        self.keys = {key: text for key, text in config.properties.items() if key.startswith(prefix)}
        if not any(key.startswith(f"{prefix}ssl.") for key in self.keys):
            # The service has no TLS settings of its own, so use the Kafka clients' trust store.
            trust = {
                key: text
                for key, text in config.properties.items()
                if key.startswith("kafka.ssl.truststore.")
            }
            self.keys |= {prefix + key.removeprefix("kafka."): text for key, text in trust.items()}

        name, _, password = self.keys.get(f"{prefix}basic.auth.user.info", "").partition(":")
        are_private = all(map(is_private, self.urls))
        self._forwards_user = are_private and not name
        self.credentials = user if user and self._forwards_user else Credentials(name, password)

        tls = peer_context(tls_settings(self.keys, prefix))
        self._http = HttpClient(tls, response_bytes_max=_RESPONSE_BYTES_MAX)

    def renew(self, user: Credentials) -> None:
        """Switch to the user's new token, if their credentials are being forwarded to this service."""
        if self._forwards_user:
            self.credentials = user

    async def get(self, shape: type[Result], *parts: object, query: str = "") -> Result:
        """Fetch a resource and decode it as `shape`. Raises HttpError.

        If Connect's workers are rebalancing, this retries for a few seconds.
        """
        backoffs_s = list(_REBALANCE_BACKOFFS_S)
        while True:
            try:
                return self.decode(await self.call("GET", *parts, query=query), shape)
            except HttpError as error:
                if not (backoffs_s and _is_rebalancing(error)):
                    raise
            await asyncio.sleep(backoffs_s.pop(0))

    def decode(self, response: object, shape: type[Result]) -> Result:
        """Convert a JSON response to the type `shape`. Raises HttpError."""
        try:
            return msgspec.convert(response, shape)
        except msgspec.ValidationError:
            raise self._unexpected() from None

    async def call(
        self, method: str, *parts: object, query: str = "", body: object = None, is_slow: bool = False
    ) -> Any:
        """Send a request to the path made up of `parts`, and return the JSON response. Raises HttpError.

        Pass `is_slow` to give a GET request the longer timeout that is used for changes.
        """
        if any(part in ("", ".", "..") for part in parts):
            raise HttpError(HTTPStatus.NOT_FOUND)

        path = "".join(f"/{quote(str(part), safe='', errors='replace')}" for part in parts) + (
            query and f"?{query}"
        )
        timeout_s = _TIMEOUT_S if method == "GET" and not is_slow else _CHANGE_TIMEOUT_S
        headers = {"Authorization": value} if (value := self.credentials.authorization) else {}

        try:
            response = await RestClient(self.urls, self._http, headers).call(
                method, path, body, timeout_s=timeout_s
            )
        except HttpError as error:
            # Passing on a 401 would log the user out of the console.
            if error.status == HTTPStatus.UNAUTHORIZED:
                raise HttpError(HTTPStatus.FORBIDDEN, f"{', '.join(self.urls)}: {error}") from None
            raise
        except PeerUnreachable as error:
            warning = Text("{error} The change may still take effect.", error=str(error))
            raise HttpError(
                HTTPStatus.BAD_GATEWAY, warning if error.may_have_arrived else str(error)
            ) from None
        except UnexpectedResponse:
            raise self._unexpected() from None

        self.has_responded = True
        return response

    async def aclose(self) -> None:
        await self._http.aclose()

    def _unexpected(self) -> HttpError:
        text = Text("{url} sent an unexpected response. Is it the right address?", url=", ".join(self.urls))
        return HttpError(HTTPStatus.BAD_GATEWAY, text)


class Services:
    """One user's clients for Connect and the schema registry."""

    def __init__(self, config: ConsoleConfig, user: Credentials | None) -> None:
        """Create the clients. `user` is the user's Kafka credentials, if they have any."""
        self.connect = RestService(config, "connect.", user)
        self.schemas = RestService(config, "schema.registry.", user)

    def renew(self, user: Credentials) -> None:
        """Switch to the user's new token."""
        self.connect.renew(user)
        self.schemas.renew(user)
        vars(self).pop("record_schemas", None)  # its client still uses the old token

    def _new_registry(self) -> "SchemaRegistry | None":
        """Create the client that looks up records' schemas, or return None if no registry is configured."""
        if not self.schemas.urls:
            return None

        from ottla.client.schemas import SchemaRegistry  # requires optional dependencies

        name = self.schemas.credentials.name
        password = self.schemas.credentials.password
        token = self.schemas.credentials.token
        credentials = {
            "schema.registry.basic.auth.user.info": name and f"{name}:{password}",
            "bearer.auth.token": token,
        }
        return SchemaRegistry.from_properties(self.schemas.keys | credentials)

    @cached_property
    def record_schemas(self) -> Schemas:
        return Schemas(self._new_registry())

    async def aclose(self) -> None:
        await self.connect.aclose()
        await self.schemas.aclose()


def _is_rebalancing(error: HttpError) -> bool:
    """Return whether the error means that Apache Kafka's Connect workers are rebalancing."""
    return error.status == HTTPStatus.CONFLICT or "a rebalance is expected" in str(error)
