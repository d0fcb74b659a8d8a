"""The base class for sources that receive HTTP requests and respond once the records are durable."""

import asyncio
import logging
import re
from abc import abstractmethod
from contextlib import AsyncExitStack
from http import HTTPStatus
from typing import Final

from ottla import __version__
from ottla.client.runtime.ports import wall_ms
from ottla.config.config_exception import ConfigException
from ottla.config.key_rules import refused
from ottla.config.settings import Secret, check_not_empty, setting
from ottla.connect.api.connector import Source
from ottla.connect.api.errors import DataError, TaskStopped
from ottla.connect.api.records import SourceRecord
from ottla.connect.connectors.http.client_config import check_token
from ottla.connect.connectors.http.sender_login import SenderLogin, check_signature
from ottla.connect.connectors.tls_config import ACCESS_KEYS, JAVA_TLS_KEYS, TlsServerConfig
from ottla.protocol.errors import RecordTooLarge
from ottla.web.errors import HttpError, unavailable
from ottla.web.listeners import Listener
from ottla.web.messages import Request, Response
from ottla.web.routes import Route
from ottla.web.server import serve_http
from ottla.web.service import Service
from ottla.web.users import Credentials

_WAITING_BYTES_MAX: Final = 2**25
_RECORD_BYTES: Final = 4096
"""The estimated memory overhead of a pending record, on top of its share of the request body."""
_SECRET_LENGTH_MIN: Final = 16
_BODY_S: Final = 60
_LOG_INTERVAL_MS: Final = 10_000
_SIZE_ADVICE: Final = (
    "To accept it, raise each limit that it exceeds: the connector's body.max.bytes, "
    "producer.override.max.request.size and producer.override.buffer.memory, the topic's max.message.bytes, "
    "and the brokers' socket.request.max.bytes."
)
_log = logging.getLogger("ottla.connect")


def _check_path(path: str) -> None:
    if not re.fullmatch(r"/|(/[\w.~-]+)+/?", path, re.ASCII):
        raise ValueError("Specify a path such as /events")


def _check_secret(secret: Secret) -> None:
    check_not_empty(secret.value)


def _check_unguessable(secret: Secret) -> None:
    """Require a long secret, because failed authentications are not rate-limited.

    A rate limit would let any client behind the same proxy lock the real sender out.
    """
    if len(secret.value) < _SECRET_LENGTH_MIN:
        raise ValueError(f"Choose a random string of at least {_SECRET_LENGTH_MIN} characters")


def _check_bearer_token(token: Secret) -> None:
    check_token(token)
    _check_unguessable(token)


class ListeningSource(Source, TlsServerConfig):
    """A source with an HTTP listener. Subclasses convert requests to records."""

    plugin_version = __version__
    ignored_keys = JAVA_TLS_KEYS
    refused_keys = refused(
        "To limit the senders, use connection.user, bearer.token, hmac.secret or ssl.client.auth.",
        *ACCESS_KEYS,
    )

    host: str = setting(default="localhost", importance="HIGH")
    """The address to listen on. Use `0.0.0.0` to accept connections from other machines."""
    port: int = setting(at_least=1, at_most=65_535, type="INT", importance="HIGH")
    """The port to listen on."""
    path: str = setting(default="/", check=_check_path)
    """The URL path that accepts POST and PUT requests."""
    behind_proxy: bool = False
    """Whether a listener on localhost accepts requests for other host names. Enable this behind a reverse
    proxy."""
    connection_user: str | None = setting(default=None, check=check_not_empty)
    """The user name that senders must provide for Basic authentication."""
    connection_password: Secret | None = setting(default=None, check=_check_unguessable)
    """The password for Basic authentication. It must be at least 16 characters long."""
    bearer_token: Secret | None = setting(default=None, check=_check_bearer_token)
    """The token that senders must provide for Bearer authentication. It must be at least 16 characters
    long."""
    hmac_secret: Secret | None = setting(default=None, check=_check_secret)
    """The secret that senders must use to sign each request body (HMAC-SHA256)."""
    hmac_header: str = "X-Hub-Signature-256"
    """The header that carries the signature."""
    body_max_bytes: int = setting(default=2**20, at_least=1, at_most=2**28)
    """The maximum size of a request body. Larger requests are rejected."""
    response_timeout_ms: int = setting(default=20_000, at_least=1)
    """How long to wait for Kafka to store the records before responding with 503."""

    def __post_init__(self) -> None:
        super().__post_init__()
        if bool(self.connection_user) != bool(self.connection_password) or (
            self.connection_user and self.bearer_token
        ):
            raise ConfigException("Set either connection.user with connection.password, or bearer.token.")

    @abstractmethod
    def receive(self, request: Request) -> tuple[list[SourceRecord], Response]:
        """Convert a request into records, and build the response to send once they are durable.

        Raises DataError if the request is invalid.
        """

    def routes(self) -> list[Route]:
        return [
            Route(method, self.path.removesuffix("/"), self.handle, is_audited=False)
            for method in ("POST", "PUT")
        ]

    def authenticates_senders(self) -> bool:
        """Return whether senders must present a password, a token or a certificate."""
        return bool(self.connection_password or self.bearer_token or self.ssl_client_auth == "required")

    async def open(self) -> None:
        self._writes: set[asyncio.Future[list[BaseException | bool]]] = set()
        self._waiting_bytes = self._logged_ms = self._refused_count = 0
        self._serving = AsyncExitStack()
        await self._serving.enter_async_context(serve_http(self._service(), self.routes()))

    async def run(self) -> None:
        await asyncio.Event().wait()

    async def close(self) -> None:
        await self._serving.aclose()
        for write in self._writes:
            write.cancel()
        await asyncio.gather(*self._writes, return_exceptions=True)

    def _service(self) -> Service:
        tls = self.tls_settings()
        password, token = (
            secret.value if secret else "" for secret in (self.connection_password, self.bearer_token)
        )
        has_login = self.hmac_secret or self.authenticates_senders()
        return Service(
            name=f"The connector {self.task.connector}",
            listeners=[Listener("https" if tls else "http", self.host, self.port)],
            tls=tls,
            tls_context=self.tls_context,
            authenticator=SenderLogin(Credentials(self.connection_user or "", password, token))
            if has_login
            else None,
            limits_failed_authentications=False,
            is_behind_proxy=self.behind_proxy,
            body_bytes_max=self.body_max_bytes,
            size_advice=_SIZE_ADVICE,
            timeout_s=_BODY_S + self.response_timeout_ms / 1000,
        )

    async def handle(self, request: Request) -> Response:
        if self.hmac_secret is not None:
            check_signature(self.hmac_secret.value, request.body, request.headers.get(self.hmac_header, ""))

        for name, plain in (("Content-Encoding", "identity"), ("Transfer-Encoding", "chunked")):
            if request.headers.get(name, plain).lower() != plain:
                raise HttpError(HTTPStatus.UNSUPPORTED_MEDIA_TYPE, f"{name} can only be {plain}.")
        if self._waiting_bytes >= _WAITING_BYTES_MAX:
            raise unavailable("Too many records are waiting for Kafka.")

        try:
            records, response = self.receive(request)
        except DataError as error:
            raise self._rejection_error(HTTPStatus.BAD_REQUEST, str(error)) from None
        self._check_outcomes(await self._write(records, len(request.body)))
        return response

    def _check_outcomes(self, outcomes: list[BaseException | bool]) -> None:
        """Raise HttpError unless all of a request's records were stored."""
        errors = [outcome for outcome in outcomes if isinstance(outcome, BaseException)]
        for failure in errors:
            if isinstance(failure, TaskStopped | asyncio.CancelledError):
                raise unavailable("The connector is stopping.")
            if not isinstance(failure, DataError):
                raise failure

        if errors:
            share = f"{len(errors)} of {len(outcomes)} records were rejected, and the others were stored. "
            text = f"{share * (len(outcomes) > 1)}{errors[0]}"
            if isinstance(errors[0].__cause__, RecordTooLarge):
                raise self._rejection_error(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, f"{text} {_SIZE_ADVICE}")
            raise self._rejection_error(HTTPStatus.UNPROCESSABLE_ENTITY, text)

    async def _write(self, records: list[SourceRecord], body_bytes: int) -> list[BaseException | bool]:
        """Write records, and return the result or the error of each `offer`.

        The records count as pending even if the sender disconnects.
        """
        size = body_bytes + _RECORD_BYTES * len(records)
        write = asyncio.gather(*map(self.task.offer, records), return_exceptions=True)

        def release(_: object) -> None:
            self._writes.discard(write)
            self._waiting_bytes -= size

        self._writes.add(write)
        self._waiting_bytes += size
        write.add_done_callback(release)

        await asyncio.wait([write], timeout=self.response_timeout_ms / 1000)
        if not write.done():
            raise unavailable("Kafka has not acknowledged the records yet. They may still be stored.")
        return write.result()

    def _rejection_error(self, status: int, text: str) -> HttpError:
        self._refused_count += 1
        if abs(wall_ms() - self._logged_ms) >= _LOG_INTERVAL_MS:
            self._logged_ms = wall_ms()
            line = "The connector %s rejected a request (%d so far): %s"
            _log.warning(line, self.task.connector, self._refused_count, text)
        return HttpError(status, text)
