"""Protects a service against cross-site requests (CSRF) and DNS rebinding."""

from collections.abc import Collection, Mapping
from functools import lru_cache
from http import HTTPStatus
from ipaddress import ip_address
from urllib.parse import urlsplit

from ottla.web.errors import HttpError

HEADERS = {"Cache-Control": "no-store", "X-Content-Type-Options": "nosniff", "Server": "Ottla"}
"""The headers that are added to every response."""
_FOREIGN = "This service does not accept cross-site requests."
_parse_address = lru_cache(maxsize=16)(ip_address)


def check_host(host: str, names: Collection[str]) -> None:
    """Reject an unknown `Host` header, to prevent DNS rebinding. Raises HttpError."""
    try:
        name = urlsplit(f"//{host}").hostname or ""
        if name != "localhost" and name not in names:
            _parse_address(name)
    except ValueError:
        text = "This service does not recognize the request's host name. Use localhost or an IP address."
        raise HttpError(HTTPStatus.FORBIDDEN, text) from None


def check_initiator(method: str, headers: Mapping[str, str], *, allows_navigation: bool) -> None:
    """Reject cross-site requests that have no `Origin`, such as images and frames. Raises HttpError.

    Clicking a link is allowed. If `allows_navigation` is true, so is any other top-level GET navigation.
    """
    if not _is_cross_origin(headers) or "Origin" in headers:
        return

    if allows_navigation:
        is_allowed = method == "GET" and headers.get("Sec-Fetch-Dest") == "document"
    else:
        is_allowed = headers.get("Sec-Fetch-User") == "?1"
    if not is_allowed:
        raise HttpError(HTTPStatus.FORBIDDEN, _FOREIGN)


def check_origin(headers: Mapping[str, str], host: str, allowed: Collection[str]) -> dict[str, str]:
    """Return the CORS headers for an allowed origin. Raises HttpError for other cross-origin requests."""
    if (origin := headers.get("Origin")) is None:
        return {}

    # Behind a proxy we don't know our own scheme, so only the browser can tell http://HOST from https://HOST.
    if origin.partition("://")[2].lower() == host.lower() and not _is_cross_origin(headers):
        return {}

    if not (origin.isascii() and origin.isprintable() and (origin in allowed or "*" in allowed)):
        raise HttpError(HTTPStatus.FORBIDDEN, _FOREIGN)
    return {
        "Access-Control-Allow-Origin": origin,
        "Access-Control-Allow-Headers": "Authorization, Content-Type",
        "Vary": "Origin",
    }


def _is_cross_origin(headers: Mapping[str, str]) -> bool:
    """Return whether the browser reports that a page from another origin started the request."""
    return headers.get("Sec-Fetch-Site") in ("cross-site", "same-site")
