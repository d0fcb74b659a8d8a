"""The `/`, `/health` (KIP-1017) and `/ottla/check-permission` endpoints."""

import asyncio
import logging
from http import HTTPStatus
from typing import Final

from ottla import KAFKA_VERSION, __version__
from ottla.connect.rest.context import Context
from ottla.connect.storage.topic_log import TopicLost
from ottla.protocol.errors import KafkaError
from ottla.web.messages import Request, Response, json_response

STARTING: Final = "Worker is still starting up."
_CHECK_S: Final = 10
_log = logging.getLogger("ottla.connect")


async def get_versions(context: Context, _: Request) -> Response:
    """Return the worker's version information.

    Tools compare `version` against Kafka's releases, so Ottla's own version is reported in `commit`.
    """
    versions = {"version": KAFKA_VERSION, "commit": f"ottla-{__version__}"}
    return json_response({**versions, "kafka_cluster_id": context.herder.cluster_id})


async def check_permission(_context: Context, _: Request) -> Response:
    """Do nothing. Like any POST, the request only succeeds if the user may change connectors."""
    return json_response({})


async def get_health(context: Context, _: Request) -> Response:
    problem = await find_problem(context)
    if problem is None:
        text = "Worker has completed startup and is ready to handle requests."
        return json_response({"status": "healthy", "message": text})
    if problem == STARTING:
        return json_response({"status": "starting", "message": problem}, HTTPStatus.SERVICE_UNAVAILABLE)
    return json_response({"status": "unhealthy", "message": problem}, HTTPStatus.INTERNAL_SERVER_ERROR)


async def find_problem(context: Context) -> str | None:
    """Return why the worker is unhealthy, or None if it is healthy.

    A healthy worker is a member of its group, can read its configurations, and still has all three internal
    topics.
    """
    try:
        async with asyncio.timeout(_CHECK_S):
            await context.state.changes.until(lambda: context.state.plan)
            await context.herder.refresh()
            await context.state.logs.offsets.check()
            await context.state.logs.statuses.check()
    except TopicLost as error:  # the endpoint is unauthenticated, so name the topic only in the log
        _log.error("The worker is unhealthy: %s", error)
    except (TimeoutError, KafkaError):
        _log.debug("The worker has not joined a group, or no broker is responding.")
    else:
        return None

    if not context.herder.is_started:
        return STARTING
    return "Worker was unable to handle this request and may be unable to handle other requests."
