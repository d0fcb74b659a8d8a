"""A small HTTP client for `world` and `demo`. The services themselves communicate only through events."""

import asyncio
import json
from http.client import HTTPException
from typing import Any
from urllib.error import HTTPError
from urllib.request import ProxyHandler, Request, build_opener

_OPENER = build_opener(ProxyHandler({}))


async def call(method: str, url: str, body: object = None) -> Any:
    """Send `body` as JSON and return the decoded response. Raises OSError if the request fails."""
    return await asyncio.to_thread(
        _call, Request(url, json.dumps(body).encode(), {"Content-Type": "application/json"}, method=method)
    )


def _call(request: Request) -> Any:
    try:
        with _OPENER.open(request, timeout=10) as response:
            return json.load(response)
    except HTTPError as error:
        with error:
            raise OSError(error.read().decode()) from None
    except HTTPException as error:
        raise OSError(f"{request.host} has broken off its response.") from error
