"""An HTTP client for calling peer instances and other servers. `aiohttp` is imported on first use."""

import asyncio
import ssl
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from ottla.client.core.settings import ClientSettings
from ottla.host.system_calls import error_text
from ottla.net.listening import is_private
from ottla.net.tls.settings import TlsError
from ottla.web.messages import Response
from ottla.web.users import Credentials

if TYPE_CHECKING:
    from aiohttp import ClientResponse, ClientSession

_KEPT = ("Location", "Retry-After", "WWW-Authenticate")
"""The response headers that are passed on to callers."""
_HEADER_BYTES_MAX = 2**16


class PeerUnreachable(Exception):
    """A server didn't respond. The message includes its address, but not the request path."""

    def __init__(self, text: str, status: int | None = None, *, may_have_arrived: bool = True) -> None:
        super().__init__(text)
        self.status = status
        """The HTTP status, if the failure happened while reading the body."""
        self.may_have_arrived = may_have_arrived
        """False if no connection was established, which means that the request had no effect."""


class HttpClient:
    """An HTTP client with a connection pool. It doesn't follow redirects, and ignores `HTTP_PROXY`."""

    def __init__(
        self,
        tls: Callable[[], ssl.SSLContext] | None = None,
        *,
        allows_plain: bool = True,
        response_bytes_max: int | None = None,
        kept_headers: Sequence[str] = _KEPT,
        proxy: str | None = None,
    ) -> None:
        """If `allows_plain` is false, requests to other machines must use TLS."""
        self._tls = tls
        self._proxy = proxy
        self._allows_plain = allows_plain
        self._response_bytes_max = response_bytes_max
        self._kept_headers = kept_headers
        self._session: ClientSession | None = None

    async def call(
        self,
        method: str,
        base_url: str,
        raw_path: str,
        *,
        timeout_s: float,
        headers: Mapping[str, str],
        body: bytes = b"",
    ) -> Response:
        """Send a request and return the response, whatever its status. Raises PeerUnreachable."""
        from aiohttp import (
            ClientConnectorError,
            ClientError,
            ClientHttpProxyError,
            ClientSession,
            ClientTimeout,
            DummyCookieJar,
        )
        from yarl import URL

        url = urlsplit(base_url)
        if not (self._allows_plain or is_private(base_url)):
            raise PeerUnreachable(
                f"The request was not sent to {base_url}, because it doesn't use TLS.", may_have_arrived=False
            )

        if self._session is None:
            self._session = ClientSession(
                cookie_jar=DummyCookieJar(),
                max_field_size=_HEADER_BYTES_MAX,
                timeout=ClientTimeout(),  # aiohttp's default would end every request after five minutes
            )

        status = None
        may_have_arrived = True
        try:
            async with (
                asyncio.timeout(timeout_s),
                self._session.request(
                    method,
                    URL(base_url.rstrip("/") + raw_path, encoded=True),
                    headers=headers,
                    data=body or None,
                    allow_redirects=False,
                    proxy=self._proxy,
                    ssl=self._tls() if self._tls is not None and url.scheme == "https" else True,
                ) as response,
            ):
                status = response.status
                kept = {
                    name: response.headers[name] for name in self._kept_headers if name in response.headers
                }
                return Response(status, await self._read(base_url, response), response.content_type, kept)
        except TimeoutError:
            reason = "timed out"
        except ClientConnectorError as error:  # its message includes the TLS context's repr
            reason = _reason(error.__cause__ or error) + (" (through the proxy)" if self._proxy else "")
            may_have_arrived = False
        except ClientHttpProxyError as error:
            reason = f"the proxy returned {error.status}"
            may_have_arrived = False
        except TlsError as error:
            reason = str(error)
            may_have_arrived = False
        except (ClientError, ValueError) as error:  # its message may quote a path containing a record key
            reason = type(error).__name__

        raise PeerUnreachable(
            f"{base_url} does not respond: {reason}.", status, may_have_arrived=may_have_arrived
        )

    async def _read(self, base_url: str, response: "ClientResponse") -> bytes:
        body = bytearray()
        bytes_max = self._response_bytes_max
        while chunk := await response.content.readany():
            body += chunk
            if bytes_max is not None and len(body) > bytes_max:
                text = f"{base_url} sent a response of more than {bytes_max} bytes."
                raise PeerUnreachable(text, response.status)
        return bytes(body)

    async def aclose(self) -> None:
        if self._session is not None:
            await self._session.close()


def _reason(error: BaseException) -> str:
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"certificate verify failed: {error.verify_message.rstrip('.')}"
    if isinstance(error, ssl.SSLError):
        return f"the TLS handshake failed ({error.reason})"
    if isinstance(error, OSError) and error.errno:
        return error_text(error)
    return type(error).__name__


async def own_authorization(settings: ClientSettings) -> dict[str, str]:
    """Return an `Authorization` header for a Kafka client's credentials. Raises PeerUnreachable."""
    token = settings.sasl_oauth_token
    try:
        text = await asyncio.to_thread(token) if callable(token) else token
    except Exception as error:  # noqa: BLE001  # every HTTP or cloud library has its own errors
        raise PeerUnreachable(f"sasl_oauth_token raised {type(error).__name__}: {error}") from None

    credentials = Credentials(settings.sasl_username or "", settings.sasl_password or "", text or "")
    return {} if credentials.authorization is None else {"Authorization": credentials.authorization}
