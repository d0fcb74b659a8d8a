"""Routes each request to its handler."""

from collections.abc import Awaitable, Callable, Sequence
from http import HTTPStatus
from typing import NamedTuple
from urllib.parse import unquote

from ottla.web.errors import HttpError
from ottla.web.messages import Request, Response

Handler = Callable[[Request], Awaitable[Response]]
"""A function that returns the response to a request, or raises HttpError to reject it."""


class Route(NamedTuple):
    """A method and a path, such as `/connectors/{name}`. Only the last path segment may be empty."""

    method: str
    path: str
    handler: Handler
    is_public: bool = False
    """Whether the route can be used without authentication."""
    body_bytes_max: int | None = None
    """The body size limit for this route, or None to use the service's limit."""
    is_audited: bool = True
    """Whether non-GET requests are logged as changes. Validation requests and incoming records are not."""
    name_in_body: Callable[[Request], str] | None = None
    """A function that returns the resource's name for the audit log, if the path doesn't include it. It must
    not raise."""


def find_route(routes: Sequence[Route], method: str, raw_path: str) -> tuple[Route, dict[str, str]]:
    """Return the matching route and its path parameters, ignoring a trailing slash. Raises HttpError."""
    for path in (raw_path.removesuffix("/"), raw_path):
        by_method = {
            route.method: (route, parts) for route in routes if (parts := _match(route, path)) is not None
        }
        if chosen := by_method.get("GET" if method == "HEAD" else method):
            return chosen
        if by_method:
            raise HttpError(HTTPStatus.METHOD_NOT_ALLOWED, headers={"Allow": ", ".join(by_method)})
    raise HttpError(HTTPStatus.NOT_FOUND)


def _match(route: Route, raw_path: str) -> dict[str, str] | None:
    if "{" not in route.path and "%" not in raw_path:
        return {} if route.path.removesuffix("/") == raw_path else None

    expected = route.path.removesuffix("/").split("/")
    actual = raw_path.split("/")
    if len(expected) != len(actual) or not all(actual[1:-1]):
        return None

    pairs = list(zip(expected, map(unquote, actual), strict=True))
    if any(name != part and not name.startswith("{") for name, part in pairs):
        return None
    return {name[1:-1]: part for name, part in pairs if name.startswith("{")}
