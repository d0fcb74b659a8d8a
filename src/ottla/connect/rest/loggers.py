"""The endpoints that read and set log levels (KIP-495, KIP-976)."""

from http import HTTPStatus

from ottla.connect.core.config_state import LoggerLevel
from ottla.connect.herder.errors import BadRequest, NotFound
from ottla.connect.herder.loggers import LEVELS
from ottla.connect.rest.bodies import read_properties
from ottla.connect.rest.context import Context
from ottla.web.messages import Request, Response, json_response


async def list_loggers(context: Context, _: Request) -> Response:
    return json_response({name: level._asdict() for name, level in context.herder.loggers.all().items()})


async def get_level(context: Context, request: Request) -> Response:
    name = request.parts["logger"]
    levels = context.herder.loggers.all()
    if name not in levels:
        raise NotFound(f"Logger {name} not found.")
    return json_response(levels[name]._asdict())


async def set_level(context: Context, request: Request) -> Response:
    level = read_properties(request.json())[0].get("level")
    if level is None:
        raise BadRequest("Desired 'level' parameter was not specified in request.")
    if level.upper() not in LEVELS:
        raise NotFound(f"invalid log level '{level}'.")

    if request.parameter("scope").lower() != "cluster":
        return json_response(context.herder.loggers.set(request.parts["logger"], level.upper()))
    await context.herder.set_cluster_log_level(LoggerLevel(request.parts["logger"], level.upper()))
    return Response(HTTPStatus.NO_CONTENT)
