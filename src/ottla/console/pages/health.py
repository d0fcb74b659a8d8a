"""The liveness check. It passes even without brokers, since the console is needed during an outage."""

from typing import Final

from ottla.console.request import ConsoleRequest, Page
from ottla.web.messages import Response, json_response


async def get_health(_: ConsoleRequest) -> Response:
    return json_response({"status": "healthy"})


PAGES: Final = [Page("GET", "/health", get_health, is_public=True)]
