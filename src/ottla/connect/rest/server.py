"""Serves a worker's REST API: routes requests, authorizes them and forwards them to other workers."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, aclosing, asynccontextmanager
from functools import partial
from http import HTTPStatus
from typing import Final
from urllib.parse import urlencode

from ottla.config.config_exception import ConfigException
from ottla.connect.api.errors import ConnectError
from ottla.connect.config.worker_config import DistributedConfig
from ottla.connect.herder.errors import AlreadyExists, BadRequest, NotFound, OtherWorker, Unavailable
from ottla.connect.herder.herder import Herder
from ottla.connect.rest import (
    connectors,
    health,
    lifecycle,
    loggers,
    metrics,
    offsets,
    overview,
    plugins,
)
from ottla.connect.rest.context import Context
from ottla.connect.rest.security import advertised_url, build_worker_client, rest_service
from ottla.host.health_socket import serve_health_checks
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import KafkaError
from ottla.web import server as web
from ottla.web.errors import HttpError, unavailable
from ottla.web.http_client import PeerUnreachable
from ottla.web.messages import Request, Response
from ottla.web.routes import Route

_Handler = Callable[[Context, Request], Awaitable[Response]]
_PATHS: Final[dict[str, _Handler]] = {
    "GET /": health.get_versions,
    "GET /connectors": connectors.list_connectors,
    "POST /connectors": connectors.create,
    "GET /connectors/{name}": connectors.get_info,
    "DELETE /connectors/{name}": connectors.delete,
    "GET /connectors/{name}/config": connectors.get_config,
    "PUT /connectors/{name}/config": connectors.put_config,
    "PATCH /connectors/{name}/config": connectors.patch_config,
    "GET /connectors/{name}/tasks": connectors.list_tasks,
    "GET /connectors/{name}/topics": connectors.list_topics,
    "PUT /connectors/{name}/topics/reset": connectors.reset_topics,
    "GET /connectors/{name}/status": lifecycle.get_status,
    "PUT /connectors/{name}/pause": lifecycle.pause,
    "PUT /connectors/{name}/resume": lifecycle.resume,
    "PUT /connectors/{name}/stop": lifecycle.stop,
    "POST /connectors/{name}/restart": lifecycle.restart,
    "GET /connectors/{name}/tasks/{task}/status": lifecycle.get_task_status,
    "POST /connectors/{name}/tasks/{task}/restart": lifecycle.restart_task,
    "GET /connectors/{name}/offsets": offsets.read,
    "PATCH /connectors/{name}/offsets": offsets.alter,
    "DELETE /connectors/{name}/offsets": offsets.reset,
    "GET /connector-plugins": plugins.list_plugins,
    "GET /connector-plugins/{plugin}/config": plugins.list_keys,
    "PUT /connector-plugins/{plugin}/config/validate": plugins.validate,
    "GET /metrics": metrics.get_metrics,
    "GET /ottla/overview": overview.get_overview,
    "POST /ottla/connectors/{name}/requests": lifecycle.request_snapshot,
    "POST /ottla/connectors/{name}/confirm-offsets": offsets.confirm,
    "POST /ottla/check-permission": health.check_permission,
}
_ADMIN_PATHS: Final[dict[str, _Handler]] = {
    "GET /admin/loggers": loggers.list_loggers,
    "GET /admin/loggers/{logger}": loggers.get_level,
    "PUT /admin/loggers/{logger}": loggers.set_level,
}
_VALIDATIONS: Final = (plugins.validate, health.check_permission)
_STATUSES: Final = {
    BadRequest: HTTPStatus.BAD_REQUEST,
    NotFound: HTTPStatus.NOT_FOUND,
    AlreadyExists: HTTPStatus.CONFLICT,
}
_START_S: Final = 15
"""How long a request waits for the worker to read its logs."""
_FORWARD_S: Final = 85


@asynccontextmanager
async def serve_rest_api(herder: Herder) -> AsyncIterator[str]:
    """Start listening and yield the advertised URL. Runs before the herder starts. Raises ConfigException."""
    config = herder.state.config
    service = rest_service(config)
    async with AsyncExitStack() as stack:
        context = Context(
            herder, await stack.enter_async_context(aclosing(build_worker_client(config, service)))
        )
        routes = [Route("GET", "/health", partial(health.get_health, context), is_public=True)]
        routes += _routes(context, _PATHS | (_ADMIN_PATHS if config.admin_listeners is None else {}))

        listeners = await stack.enter_async_context(web.serve_http(service, routes))
        if config.admin_listeners:
            admin = rest_service(config, "admin.listeners")
            await stack.enter_async_context(web.serve_http(admin, _routes(context, _ADMIN_PATHS)))
        await stack.enter_async_context(serve_health_checks(partial(health.find_problem, context)))
        yield advertised_url(config, listeners)


def _routes(context: Context, handlers: dict[str, _Handler]) -> list[Route]:
    lines = [(line.split(), handler) for line, handler in handlers.items()]
    return [
        Route(
            method,
            path,
            partial(_respond, context, handler),
            is_audited=handler not in _VALIDATIONS,
            name_in_body=connectors.name_to_create if handler is connectors.create else None,
        )
        for (method, path), handler in lines
    ]


async def _respond(context: Context, handler: _Handler, request: Request) -> Response:
    await _authorize(context, request)
    if not await context.state.changes.until(lambda: context.herder.is_started, _START_S):
        raise unavailable(health.STARTING)

    try:
        return await handler(context, request)
    except OtherWorker as other:
        return await _forward(context, request, other.url)
    except (BadRequest, NotFound, AlreadyExists) as error:
        raise HttpError(_STATUSES[type(error)], str(error)) from None
    except Unavailable as error:
        raise unavailable(str(error), HTTPStatus.CONFLICT) from None
    except (ConnectError, ConfigException, KafkaError) as error:
        text = context.without_secrets(request.parts.get("name", ""), str(error))
        raise HttpError(HTTPStatus.INTERNAL_SERVER_ERROR, text) from None


async def _authorize(context: Context, request: Request) -> None:
    """Authorize a request using Kafka's ACLs.

    We check the configuration topic's ACLs, because anyone who can write to that topic could change
    connectors without going through a worker.
    """
    config = context.state.config
    topic = config.config_storage_topic if isinstance(config, DistributedConfig) else None
    to_change = Operation.ALTER if topic is None else Operation.WRITE
    await request.user.require(Operation.DESCRIBE if request.method == "GET" else to_change, topic)


async def _forward(context: Context, request: Request, url: str) -> Response:
    """Forward a request with the user's credentials. As in Kafka, a request travels at most two hops."""
    forward = request.parameter("forward").lower()
    if forward not in ("", "true") or url == context.state.url:
        text = "Cannot complete request because of a conflicting operation (e.g. worker rebalance)"
        raise unavailable(text, HTTPStatus.CONFLICT)

    parameters = dict(request.parameters) | {"forward": "false" if forward else "true"}
    try:
        response = await context.ask(url, request, f"{request.raw_path}?{urlencode(parameters)}", _FORWARD_S)
    except PeerUnreachable as error:
        text = f"IO Error trying to forward REST request: {error}"
        raise HttpError(HTTPStatus.INTERNAL_SERVER_ERROR, text) from None

    headers = {
        name: text.replace(url.rstrip("/"), request.base_url, 1) for name, text in response.headers.items()
    }
    return response._replace(headers=headers)
