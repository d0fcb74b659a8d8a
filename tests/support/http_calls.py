"""Send a single HTTP request with the standard library."""

import json
import ssl
from base64 import b64encode
from collections.abc import Mapping
from http.client import HTTPConnection, HTTPSConnection
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlsplit


class Answer(NamedTuple):
    status: int
    body: Any
    """Parsed as JSON."""
    headers: Mapping[str, str]


def call(
    url: str,
    method: str = "GET",
    body: object = None,
    *,
    user: str | None = None,
    headers: Mapping[str, str] | None = None,
    tls: ssl.SSLContext | None = None,
) -> Answer:
    """`user` is `NAME:PASSWORD`. A body of bytes is sent unchanged, and any other as JSON."""
    parts = urlsplit(url)
    connection = HTTPConnection(parts.netloc, timeout=60)
    if parts.scheme == "https":
        connection = HTTPSConnection(parts.netloc, timeout=60, context=tls)
    login = {} if user is None else {"Authorization": f"Basic {b64encode(user.encode()).decode()}"}
    data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
    try:
        connection.request(
            method, f"{parts.path}?{parts.query}".removesuffix("?"), data, login | dict(headers or {})
        )
        with connection.getresponse() as response:
            return Answer(response.status, json.loads(response.read() or b"null"), dict(response.headers))
    finally:
        connection.close()


def trusting(authority: Path, own: Path | None = None) -> ssl.SSLContext:
    """Return the context of a client, which has the certificate `own`."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(authority)
    if own is not None:
        context.load_cert_chain(own)
    return context
