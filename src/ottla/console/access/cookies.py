"""Reads and writes the console's cookies."""

from collections.abc import Mapping
from urllib.parse import quote, unquote


def read_cookie(headers: Mapping[str, str], name: str) -> str:
    """Return a cookie's value, or an empty string if it isn't set."""
    pairs = (cookie.strip().partition("=") for cookie in headers.get("Cookie", "").split(";"))
    return next((unquote(value) for key, _, value in pairs if key == f"ottla-{name}"), "")


def set_cookie(
    name: str, value: str, *, base_path: str, is_secure: bool = False, age_s: int | None = None
) -> dict[str, str]:
    """Return a `Set-Cookie` header.

    Without `age_s`, it sets a session cookie. An empty value deletes the cookie.
    """
    attributes = [
        f"ottla-{name}={quote(value, errors='replace')}",
        f"Path={base_path}/",
        "HttpOnly",
        "SameSite=Lax",
    ]
    if age_s is not None or not value:
        attributes.append(f"Max-Age={age_s if value else 0}")
    return {"Set-Cookie": "; ".join(attributes + ["Secure"] * is_secure)}
