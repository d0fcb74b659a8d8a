"""Finds the handler of a request."""

from collections.abc import Awaitable, Callable, Sequence
from http import HTTPStatus
from typing import NamedTuple
from urllib.parse import unquote

from ottla.web.errors import HttpError
from ottla.web.messages import Request, Response

Handler = Callable[[Request], Awaitable[Response]]
"""Returns the response to a request, or raises HttpError to refuse it."""


class Route(NamedTuple):
    """A method and a path, such as `/connectors/{name}`. Only the last path segment may be empty."""

    method: str
    path: str
    handler: Handler
    is_public: bool = False
    """Whether the route needs no authentication."""
    body_bytes_max: int | None = None
    """The body size limit of this route, or None to use the service's limit."""
    is_audited: bool = True
    """Whether a request other than GET is logged as a change. Validations and incoming records are not."""
    name_in_body: Callable[[Request], str] | None = None
    """Returns the name of the resource for that log line, if the path lacks it. It must not raise."""


def find_route(routes: Sequence[Route], method: str, raw_path: str) -> tuple[Route, dict[str, str]]:
    """Return the route with the variable parts of the path. A final slash is optional. Raises HttpError."""
    for path in (raw_path.removesuffix("/"), raw_path):
        found = {
            route.method: (route, parts) for route in routes if (parts := _match(route, path)) is not None
        }
        if chosen := found.get("GET" if method == "HEAD" else method):
            return chosen
        if found:
            raise HttpError(HTTPStatus.METHOD_NOT_ALLOWED, headers={"Allow": ", ".join(found)})
    raise HttpError(HTTPStatus.NOT_FOUND)


def _match(route: Route, raw_path: str) -> dict[str, str] | None:
    if "{" not in route.path and "%" not in raw_path:
        return {} if route.path.removesuffix("/") == raw_path else None
    expected = route.path.removesuffix("/").split("/")
    given = raw_path.split("/")
    if len(expected) != len(given) or not all(given[1:-1]):
        return None
    pairs = list(zip(expected, map(unquote, given), strict=True))
    if any(name != part and not name.startswith("{") for name, part in pairs):
        return None
    return {name[1:-1]: part for name, part in pairs if name.startswith("{")}
