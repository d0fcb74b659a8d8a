"""An HTTP client for schema registries that implement Confluent's REST API."""

import ssl
import time
from base64 import b64encode
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property, lru_cache
from http import HTTPStatus
from http.client import HTTPException
from typing import Any, Final, NamedTuple
from urllib.error import HTTPError, URLError
from urllib.parse import SplitResult, quote, unquote, urlsplit
from urllib.request import OpenerDirector, Request

from msgspec import MsgspecError, Struct, json

from ottla.client.serdes.serde import RegistryAccessError, RegistryError
from ottla.net.tls.settings import TlsError, TlsSettings
from ottla.net.url_opener import url_opener
from ottla.schemas.parsed import Kind
from ottla.schemas.schema import Reference, SchemaDefinition

_TYPE: Final = "application/vnd.schemaregistry.v1+json"
_PAUSES_S: Final = (0, 0.05, 0.2)
"""The back-off before each round of attempts. Each round tries every address."""
_BUSY_PAUSE_S: Final = 1
"""The back-off between extra rounds while the registry is overloaded, such as when many clients authenticate
at once."""
_BYTES_MAX: Final = 2**28
_INCOMPATIBLE: Final = 40901
"""The code that recent releases of Confluent's registry send for an incompatible schema, instead of 409."""
_TEXT_MAX: Final = 5_000
_LOGIN_ADVICE: Final = (
    "The registry requires valid credentials. Set basic.auth.user.info=NAME:PASSWORD or bearer.auth.token. "
    "To send your Kafka login instead, over TLS or to localhost, set "
    "basic.auth.credentials.source=SASL_INHERIT, or bearer.auth.credentials.source=SASL_OAUTHBEARER_INHERIT "
    "for a token."
)
_TRUST_ADVICE: Final = (
    "The registry's certificate was rejected. Check the host name, and set "
    "schema.registry.ssl.truststore.location to the authority that signed it."
)
_KEY_ADVICE: Final = (
    "If the registry requires a client certificate, check schema.registry.ssl.keystore.location."
)
_STORES_ADVICE: Final = "Check the registry's TLS settings, which start with schema.registry.ssl."


class SchemaResponse(Struct, rename={"kind": "schemaType", "text": "schema", "rule_set": "ruleSet"}):
    """A registry response about a schema. Which fields are present depends on the endpoint and registry."""

    text: str = ""
    kind: Kind | None = None
    references: tuple[Reference, ...] | None = None
    id: int = 0
    guid: str | None = None
    version: int = 0
    rule_set: dict[str, Any] | None = None


class Login(NamedTuple):
    """Registry credentials: either a username and password, or a bearer token."""

    username: str | None = None
    password: str | None = None
    token: str | Callable[[], str] | None = None

    def headers(self) -> dict[str, str]:
        """Return the HTTP headers for authentication. Raises RegistryError."""
        try:
            token = self.token() if callable(self.token) else self.token
        except URLError as error:
            text = f"The identity provider did not issue a token for the schema registry: {error}"
            is_temporary = not isinstance(error, HTTPError) or _is_temporary(error.code)
            raise RegistryError(text, is_temporary=is_temporary) from error
        except Exception as error:  # the error message could contain a secret
            text = f"The token function raised {type(error).__name__}."
            raise RegistryError(
                text, is_temporary=isinstance(error, ConnectionError | TimeoutError)
            ) from error

        if self.token is not None:
            if not isinstance(token, str):
                raise RegistryError(
                    f"A token must be a string, not {type(token).__name__}. The token function can't be "
                    "`async`."
                )
            return {"Authorization": f"Bearer {''.join(token.split())}"}

        pair = b64encode(f"{self.username}:{self.password or ''}".encode()).decode()
        return {} if self.username is None else {"Authorization": f"Basic {pair}"}


class _Error(Struct):
    error_code: int
    message: str = ""


class RegistryClient:
    """A client for Ottla's or Confluent's registry, Karapace or Apicurio.

    All calls are blocking, and raise RegistryError on failure.
    """

    def __init__(self, urls: str, login: Login, tls: TlsSettings, timeout_s: float) -> None:
        """Create a client for one or more comma-separated URLs. Raises ValueError.

        Credentials in a URL apply to that URL, and to any other URLs that don't have their own.
        """
        self._urls = list[str]()
        self._login = login
        self._logins_by_url = dict[str, Login]()
        self._tls = tls
        self._timeout_s = timeout_s

        for url in map(parse_url, urls.split(",")):
            address = url._replace(netloc=url.netloc.rpartition("@")[2]).geturl()
            self._urls.append(address)
            if url.username is not None and login.username is None:
                self._login = Login(unquote(url.username), unquote(url.password or ""), login.token)
                self._logins_by_url[address] = self._login

    def find(self, id_: int | str) -> SchemaResponse:
        response: SchemaResponse = self.call(
            "GET", f"/schemas/{'ids' if isinstance(id_, int) else 'guids'}/{id_}", SchemaResponse
        )
        return response

    def version(self, subject: str, number: int) -> SchemaResponse:
        query = "latest" if number < 0 else f"{number}?deleted=true"
        response: SchemaResponse = self.call(
            "GET", f"{subject_path(subject)}/versions/{query}", SchemaResponse
        )
        return response

    def register(self, subject: str, schema: SchemaDefinition, normalize: bool) -> SchemaResponse:
        path = f"{subject_path(subject)}/versions{'?normalize=true' * normalize}"
        response: SchemaResponse = self.call("POST", path, SchemaResponse, schema)
        return response

    def look_up(self, subject: str, schema: SchemaDefinition, normalize: bool) -> SchemaResponse:
        response: SchemaResponse = self.call(
            "POST", subject_path(subject) + "?normalize=true" * normalize, SchemaResponse, schema
        )
        return response

    def call(self, method: str, path: str, type_: Any = Any, body: object = None) -> Any:
        """Send a request and decode the response as `type_`, retrying at other addresses if needed."""
        deadline_s = time.monotonic() + self._timeout_s  # noqa: TID251  # blocking code is not simulated
        pauses_s = list[float](_PAUSES_S)

        while pauses_s:
            time.sleep(pauses_s.pop(0))
            for url in self._urls:
                try:
                    return self._call_at(url, method, path, type_, body)
                except RegistryError as error:
                    if not error.is_temporary:
                        raise
                    failure = error
                    self._urls = [*(other for other in self._urls if other != url), url]
            if time.monotonic() > deadline_s:  # noqa: TID251
                break
            if not pauses_s and failure.error_code == HTTPStatus.TOO_MANY_REQUESTS:
                pauses_s.append(_BUSY_PAUSE_S)
        raise failure

    def _call_at(self, url: str, method: str, path: str, type_: Any, body: object) -> Any:
        login = self._logins_by_url.get(url, self._login)
        headers = {"Accept": _TYPE, "Content-Type": _TYPE, **login.headers()}
        request = Request(url + path, body and json.encode(body), headers, method=method)  # type: ignore[arg-type]  # noqa: S310

        try:
            status, response = self._send(request)
        except (OSError, HTTPException, ValueError) as error:  # to callers, ValueError means invalid data
            reason = error.reason if isinstance(error, URLError) else error
            is_temporary = not isinstance(reason, ValueError)  # an untrusted certificate is a ValueError
            text = f"The schema registry {url} can't be reached: {reason}"
            if url.startswith("https") and (advice := _tls_advice(reason)):
                raise RegistryAccessError(text, advice, is_temporary=is_temporary) from error
            raise RegistryError(text, is_temporary=is_temporary) from error

        if status == HTTPStatus.UNAUTHORIZED:
            raise _unauthorized(f"The schema registry rejected {method} {path}", response)

        is_temporary = _is_temporary(status)
        with suppress(MsgspecError):  # a proxy can respond with a web page
            if status == HTTPStatus.OK:
                return json.decode(response, type=type_)
            refusal = json.decode(response, type=_Error)
            text = f"The schema registry rejected {method} {path}: {refusal.message[:_TEXT_MAX]}"
            code = HTTPStatus.CONFLICT.value if refusal.error_code == _INCOMPATIBLE else refusal.error_code
            raise RegistryError(text, error_code=code, is_temporary=is_temporary)
        text = f"The schema registry rejected {method} {path}: HTTP {status} from {url}. Is it a registry?"
        raise RegistryError(text, is_temporary=is_temporary)

    def _send(self, request: Request) -> tuple[int, bytes]:
        try:
            with self._opener().open(request, timeout=self._timeout_s) as response:
                return response.status, response.read(_BYTES_MAX)
        except HTTPError as error:
            with error:
                return error.code, error.read(_BYTES_MAX)

    @cached_property
    def _opener(self) -> Callable[[], OpenerDirector]:
        """A function that returns a URL opener with the most recently loaded certificates."""
        opener = lru_cache(1)(url_opener)
        if not any(url.startswith("https") for url in self._urls):
            return lambda: opener(None)
        from ottla.net.tls.contexts import client_context  # imported late: it loads cryptography
        from ottla.net.tls.current_context import CurrentContext

        context = CurrentContext(client_context, lambda: self._tls)
        return lambda: opener(context())


def _tls_advice(reason: object) -> str | None:
    if isinstance(reason, ssl.SSLCertVerificationError):
        return _TRUST_ADVICE
    if isinstance(reason, TlsError):
        return _STORES_ADVICE
    # With TLS 1.3, a server that rejects the client's certificate may just close the connection.
    return _KEY_ADVICE if isinstance(reason, ssl.SSLError | ConnectionResetError | BrokenPipeError) else None


def _unauthorized(what: str, response: bytes) -> RegistryAccessError:
    try:
        refusal = json.decode(response, type=_Error)
    except MsgspecError:  # a proxy can respond with a web page
        refusal = _Error(HTTPStatus.UNAUTHORIZED.value, "HTTP 401")
    text = f"{what}: {refusal.message[:_TEXT_MAX]}"
    return RegistryAccessError(text, _LOGIN_ADVICE, error_code=refusal.error_code)


def _is_temporary(status: int) -> bool:
    return status >= HTTPStatus.INTERNAL_SERVER_ERROR or status in (408, 429)


def subject_path(subject: str, resource: str = "subjects") -> str:
    return f"/{resource}/{quote(subject, safe='')}"


def parse_url(text: str) -> SplitResult:
    """Parse a registry's URL. Raises ValueError."""
    with suppress(ValueError):  # urllib's message quotes part of the URL, possibly the password
        url = urlsplit(text.strip().rstrip("/"))
        is_password_cut = "@" in url.path + url.query + url.fragment  # it would leak into error messages
        if url.scheme in ("http", "https") and url.hostname and url.port != 0 and not is_password_cut:
            return url
    advice = " In a password, percent-encode special characters, such as / as %2F." if "@" in text else ""
    raise ValueError(
        f"A registry URL must have the form http://HOST:PORT, https://HOST or mock://NAME.{advice}"
    )
