"""The subset of HTTP/1.1 that scrapes and probes need: one GET or HEAD request per connection."""

import re
from http import HTTPStatus
from typing import Final, NamedTuple

_REQUEST_LINE: Final = re.compile(r"([A-Z]+) (/[^ ?]*)\S* HTTP/1\.[01]\r\n")
_HOST: Final = re.compile(r"\r\nhost:[ \t]*(\S*)", re.IGNORECASE)
_LOCAL_HOST: Final = re.compile(r"(localhost|127(\.\d+){3}|\[?::1]?)(:\d+)?", re.IGNORECASE)


class Request(NamedTuple):
    """The parsed head of an HTTP request."""

    method: str
    path: str
    host: str | None


class Response(NamedTuple):
    """An HTTP response. The body is kept in pieces, so that it never has to be copied as a whole."""

    status: HTTPStatus
    body: list[bytes]
    content_type: str = "text/plain; charset=utf-8"

    def head(self) -> bytes:
        return (
            f"HTTP/1.1 {self.status.value} {self.status.phrase}\r\n"
            f"Content-Type: {self.content_type}\r\nContent-Length: {sum(map(len, self.body))}\r\n"
            "Allow: GET, HEAD\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n"
            "Connection: close\r\n\r\n"
        ).encode()


def parse_request(head: bytes) -> Request | None:
    """Return the request, or None if `head` is not HTTP."""
    text = head.decode("latin-1")
    line = _REQUEST_LINE.match(text)
    host = _HOST.search(text)
    return None if line is None else Request(line[1], line[2], host[1] if host else None)


def text_response(status: HTTPStatus, sentence: str) -> Response:
    return Response(status, [f"{sentence}\n".encode()])


def is_local(host: str) -> bool:
    """Return whether `host`, which may include a port, can only refer to this machine."""
    return _LOCAL_HOST.fullmatch(host) is not None
