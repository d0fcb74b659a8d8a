"""Writes an audit line for each change made over HTTP.

The line contains the user, action, resource and status, but no values.
"""

import json
import logging
from http import HTTPStatus
from typing import Final
from urllib.parse import unquote

from ottla.web.errors import HttpError
from ottla.web.messages import Request, Response
from ottla.web.routes import Route

_NAME_LENGTH_MAX: Final = 255
_log = logging.getLogger("ottla.audit")


async def handle_audited(route: Route, request: Request) -> Response:
    """Call the route's handler, and log the outcome of a change even if it fails or is cancelled."""
    if route.method == "GET" or not route.is_audited:
        return await route.handler(request)

    status = None  # stays None after a timeout or a client disconnect
    try:
        response = await route.handler(request)
        status = response.status
    except Exception as error:
        status = error.status if isinstance(error, HttpError) else HTTPStatus.INTERNAL_SERVER_ERROR
        raise
    finally:
        _write(request, _resource(route, request), status)
    return response


def _resource(route: Route, request: Request) -> str:
    path = unquote(request.raw_path).removesuffix("/")
    name = route.name_in_body(request) if route.name_in_body else ""
    return f"{path}/{name[:_NAME_LENGTH_MAX]}" if name else path


def _write(request: Request, resource: str, status: int | None) -> None:
    entry = {
        "user": request.user.name,
        "address": request.address,
        "action": request.method,
        "resource": resource,
        "status": status,
    }
    # Use `handle` rather than `info`, because `handle` ignores the logger's level. Connect's users can change
    # that level over REST.
    _log.handle(_log.makeRecord(_log.name, logging.INFO, __file__, 0, json.dumps(entry), (), None))
