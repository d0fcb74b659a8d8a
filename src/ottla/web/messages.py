"""The request and response types that handlers work with."""

import json
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any, Final, NamedTuple

from ottla.schemas.json_text import describe_depth
from ottla.web.errors import HttpError
from ottla.web.users import ANYONE, Credentials, User

JSON: Final = "application/json"


async def _anyone(_: Credentials) -> User:
    return ANYONE


@dataclass(frozen=True, kw_only=True, repr=False)
class Request:
    """An authenticated request whose body has been read in full."""

    method: str
    base_url: str
    """The service's address as the client specified it, such as `https://host:8083/base`."""
    raw_path: str
    """The path relative to the base path, still percent-encoded."""
    parts: Mapping[str, str]
    """The path parameters, keyed by their names in the route."""
    parameters: Sequence[tuple[str, str]]
    """The query parameters. A name can appear more than once."""
    headers: Mapping[str, str]
    body: bytes
    user: User
    credentials: Credentials = Credentials()  # noqa: RUF009  # it is frozen
    """The credentials that `user` presented. Empty if the route or the service doesn't require
    authentication."""
    address: str = ""
    """The client's IP address."""
    log_in: Callable[[Credentials], Awaitable[User]] = _anyone
    """A function that verifies the credentials from a login form. Raises HttpError."""

    def parameter(self, name: str, default: str = "") -> str:
        return next((value for key, value in self.parameters if key == name), default)

    def json(self) -> Any:
        """Parse the body as JSON. Raises HttpError."""
        kind = self.headers.get("Content-Type", JSON).partition(";")[0].strip().lower()
        if kind != JSON and not kind.endswith("+json"):
            raise HttpError(HTTPStatus.UNSUPPORTED_MEDIA_TYPE)

        try:
            value = json.loads(self.body)
            json.dumps(value, ensure_ascii=False, allow_nan=False).encode()  # rejects NaN and lone surrogates
        except json.JSONDecodeError as error:
            raise HttpError(HTTPStatus.BAD_REQUEST, f"The body is not JSON: {error}.") from None
        except RecursionError:
            raise HttpError(HTTPStatus.BAD_REQUEST, f"The body {describe_depth(self.body)}.") from None
        except ValueError:
            text = "The body contains an invalid character or number."
            raise HttpError(HTTPStatus.BAD_REQUEST, text) from None
        return value


class Response(NamedTuple):
    """A response whose body is held in memory."""

    status: int
    body: bytes = b""
    content_type: str = JSON
    headers: Mapping[str, str] = {}

    @property
    def error_message(self) -> str:
        """The message from a JSON error body, or the HTTP status if the body is in another format."""
        try:
            return str(json.loads(self.body)["message"])
        except (ValueError, LookupError, TypeError):
            return f"HTTP {self.status}"


def json_response(
    value: object, status: int = HTTPStatus.OK, headers: Mapping[str, str] | None = None
) -> Response:
    text = json.dumps(value, separators=(",", ":"), ensure_ascii=False)
    return Response(status, text.encode(errors="backslashreplace"), headers=headers or {})


def error_response(error: HttpError) -> Response:
    return json_response({"error_code": error.status, "message": str(error)}, error.status, error.headers)
