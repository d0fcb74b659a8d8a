"""HTTP requests to identity providers. They block, so call them in a thread."""

from collections.abc import Mapping
from typing import Any, Final
from urllib.error import HTTPError
from urllib.request import HTTPRedirectHandler, Request, build_opener

_BYTES_MAX: Final = 1024 * 1024


class _NoRedirects(HTTPRedirectHandler):
    """Refuses redirects, which could lead to an address without encryption."""

    def redirect_request(self, *arguments: Any) -> None:
        return None


def fetch(
    url: str, *, body: bytes | None = None, headers: Mapping[str, str] | None = None, timeout_s: float = 10.0
) -> bytes:
    """Return the content of an http, https or file URL. Raises OSError. A `body` is sent with POST."""
    if not url.lower().startswith(("http://", "https://", "file://")):
        raise OSError(f"{url} has no protocol that can be used: http, https or file")
    request = Request(url, body, dict(headers or {}))  # noqa: S310  checked above
    try:
        with build_opener(_NoRedirects).open(request, timeout=timeout_s) as response:
            content: bytes = response.read(_BYTES_MAX)
    except HTTPError as error:
        error.close()  # it holds the connection
        raise
    return content
