"""A task's HTTP client, with authentication, rate limiting and back-off."""

import asyncio
from collections.abc import Container, Mapping
from contextlib import suppress
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from typing import Final, NoReturn
from urllib.parse import quote_plus, urlencode

from ottla.client.runtime.ports import wall_ms
from ottla.connect.api.errors import ConnectError, DataError, Retry, WriteRefused
from ottla.connect.connectors.http.assertions import ASSERTION_TYPE
from ottla.connect.connectors.http.bodies import field_of, parse_json
from ottla.connect.connectors.http.client_config import ClientConfig, status_codes
from ottla.connect.connectors.http.urls import Url, escaped, parse_url
from ottla.net.renewal import Renewal
from ottla.web.http_client import HttpClient, PeerUnreachable
from ottla.web.messages import Response
from ottla.web.users import Credentials

_RESPONSE_BYTES_MAX: Final = 2**26
_RETRY_AFTER_S_MAX: Final = 3_600
_SLEEP_S_MAX: Final = 10
"""The longest back-off that the client waits out itself.

Longer back-offs are left to the task, so that the call doesn't look overdue.
"""
_NO_ACCESS: Final = (401, 403, 407)


class Client:
    """Sends one request at a time.

    It never follows redirects, so credentials can't leak to another server.
    """

    def __init__(
        self, config: ClientConfig, origin: str, task_count: int, *, needs_bodies: bool = True
    ) -> None:
        """Create a client, raising TlsError if its TLS settings can't be used.

        If `needs_bodies` is false, malformed response bodies are ignored.
        """
        self._needs_bodies = needs_bodies
        self._config = config
        self.origin = origin
        self._headers = config.extra_headers()
        uses_tls = "https" in (origin[:5], (config.oauth2_token_url or "")[:5].lower())
        context = config.tls_context() if uses_tls else None
        self._peers = HttpClient(
            None if context is None else lambda: context,
            response_bytes_max=_RESPONSE_BYTES_MAX,
            kept_headers=("Date", "Retry-After"),
            proxy=config.proxy(),
        )

        self._retried = status_codes(config.retry_on_status_codes)
        self._interval_s = (
            task_count / config.max_requests_per_second if config.max_requests_per_second else 0
        )
        self._next_s = 0.0
        self._retry_s = 0.0
        self._retry_reason = ""
        self._failures = 0

        self._signer = config.signer()
        self._token = ""
        self._renewal = Renewal()

    async def call(
        self,
        method: str,
        target: str,
        headers: Mapping[str, str],
        body: bytes = b"",
        *,
        expected: Container[int] = (),
    ) -> Response:
        """Send a request.

        Raises Retry or ConnectError for connection failures, redirects, denied access and the statuses in
        `retry.on.status.codes`. A status in `expected` never raises. Any other response is returned, even an
        error such as 400.
        """
        response = await self._attempt(method, target, headers, body)

        # The server may have revoked the token, so try once more with a new one.
        if response.status == HTTPStatus.UNAUTHORIZED and self._token:
            self._token = ""
            response = await self._attempt(method, target, headers, body)
        if response.status in expected:
            self._failures = 0
            return response

        summary = f"{self.origin} returned {response.status}."
        if response.status in self._retried:
            self._fail(summary, response)
        if response.status in _NO_ACCESS:
            raise WriteRefused(f"{summary} Check auth.type, the credentials and their permissions.")
        if HTTPStatus.MULTIPLE_CHOICES <= response.status < HTTPStatus.BAD_REQUEST:
            raise WriteRefused(f"{summary} Redirects are not followed, so configure the final address.")

        self._failures = 0
        return response

    async def aclose(self) -> None:
        await self._peers.aclose()

    async def _attempt(self, method: str, target: str, headers: Mapping[str, str], body: bytes) -> Response:
        if self._retry_s - _now_s() > _SLEEP_S_MAX:
            raise Retry(self._retry_reason)
        if (pause_s := max(self._next_s, self._retry_s) - _now_s()) > 0:
            await asyncio.sleep(pause_s)

        all_headers = {**headers, **self._headers}
        if authorization := (await self._credentials()).authorization:
            all_headers["Authorization"] = authorization
        self._next_s = _now_s() + self._interval_s
        url = Url(self.origin, target)
        return await self._request(method, url, all_headers, body, needs_body=self._needs_bodies)

    async def _request(
        self, method: str, url: Url, headers: Mapping[str, str], body: bytes, *, needs_body: bool = True
    ) -> Response:
        timeout_s = self._config.http_request_timeout_ms / 1000
        try:
            return await self._peers.call(
                method, url.origin, escaped(url.target), timeout_s=timeout_s, headers=headers, body=body
            )
        except PeerUnreachable as error:
            if error.status is None or needs_body:
                self._fail(str(error))
            return Response(error.status)

    def _fail(self, text: str, response: Response | None = None) -> NoReturn:
        self._failures += 1
        if self._config.max_retries is not None and self._failures > self._config.max_retries:
            raise ConnectError(
                f"{text} The request was retried max.retries={self._config.max_retries} times."
            )

        pause_s = max(self._config.retry_backoff_ms / 1000, _retry_after_s(response) if response else 0)
        self._retry_s = _now_s() + pause_s
        self._retry_reason = f"{text} Requests pause for {pause_s:.0f} s." if pause_s > _SLEEP_S_MAX else text
        raise Retry(self._retry_reason) from None

    async def _credentials(self) -> Credentials:
        config = self._config
        if config.auth_type == "OAUTH2":
            if not self._token or self._renewal.is_due(_now_s()):
                await self._renew_or_keep_token()
            return Credentials(token=self._token)
        password, token = (
            secret.value if secret else "" for secret in (config.connection_password, config.bearer_token)
        )
        return Credentials(config.connection_user or "", password, token)

    async def _renew_or_keep_token(self) -> None:
        back_off = self._failures, self._retry_s
        try:
            await self._renew_token()
        except ConnectError:
            if not (self._token and self._renewal.postpone(_now_s())):
                raise
            self._failures, self._retry_s = back_off  # only the token's issuer has failed

    async def _renew_token(self) -> None:
        """Fetch a token with the client credentials grant (RFC 6749, section 4.4)."""
        config = self._config
        url = parse_url("oauth2.token.url", self._config.oauth2_token_url or "")
        name = config.oauth2_client_id or ""
        secret = config.oauth2_client_secret.value if config.oauth2_client_secret else ""

        form = {"grant_type": "client_credentials"}
        headers = {"Content-Type": "application/x-www-form-urlencoded", "Accept": "application/json"}
        if config.oauth2_client_scope:
            form["scope"] = config.oauth2_client_scope
        if config.oauth2_audience:
            form["audience"] = config.oauth2_audience
        if self._signer is not None:
            audience = config.oauth2_assertion_audience or config.oauth2_token_url or ""
            assertion = self._signer.assertion(name, audience, config.oauth2_client_key_id)
            form |= {"client_assertion_type": ASSERTION_TYPE, "client_assertion": assertion}
        elif config.oauth2_client_auth_mode == "url":
            form |= {"client_id": name, "client_secret": secret}
        else:
            headers["Authorization"] = Credentials(quote_plus(name), quote_plus(secret)).authorization or ""

        response = await self._request("POST", url, headers, urlencode(form).encode())
        summary = f"{url.origin} returned {response.status} without a token."
        granted = None
        if response.status in self._retried:
            self._fail(summary, response)
        with suppress(DataError):
            granted = parse_json(response.body)
        token = field_of(granted, config.oauth2_token_property)
        lifetime_s = field_of(granted, "expires_in") or ""
        if response.status != HTTPStatus.OK or not token:
            raise ConnectError(f"{summary} Check the settings oauth2.*.")

        self._token = token
        now_s = _now_s()
        self._renewal.on_success(now_s, now_s + float(lifetime_s if lifetime_s.isdecimal() else "inf"))


def server_time_s(response: Response) -> float:
    """Return the time on the server's clock, or on ours if the response lacks a `Date` header."""
    return _http_date_s(response.headers.get("Date", "")) or wall_ms() / 1000


def _retry_after_s(response: Response) -> float:
    text = response.headers.get("Retry-After", "").strip()
    pause_s = float(text) if text.isdecimal() else _http_date_s(text) - server_time_s(response)
    return min(pause_s, _RETRY_AFTER_S_MAX)


def _http_date_s(text: str) -> float:
    try:
        return parsedate_to_datetime(text).timestamp()
    except (ValueError, OverflowError):
        return 0


def _now_s() -> float:
    return asyncio.get_running_loop().time()
