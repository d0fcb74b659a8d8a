"""The exception that a service raises to reject a request."""

from collections.abc import Mapping
from http import HTTPStatus


class HttpError(Exception):
    """An error that is sent as `{"error_code": 404, "message": "..."}`, as in Kafka Connect."""

    def __init__(self, status: int, message: str = "", headers: Mapping[str, str] | None = None) -> None:
        super().__init__(message or f"HTTP {status} {HTTPStatus(status).phrase}")
        self.status = status
        self.headers = headers or {}


def unavailable(message: str, status: int = HTTPStatus.SERVICE_UNAVAILABLE) -> HttpError:
    """Return the error for a temporary failure, which the client should retry."""
    return HttpError(status, message, {"Retry-After": "1"})
