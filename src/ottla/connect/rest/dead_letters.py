"""`POST /ottla/connectors/NAME/replay`: send the dead letters of a connector again."""

from ottla.connect.herder import jobs
from ottla.connect.herder.errors import BadRequest
from ottla.connect.rest.context import Context
from ottla.web.messages import Request, Response, json_response

_KEY = "errors.deadletterqueue.topic.name"


async def replay(context: Context, request: Request) -> Response:
    """Only the leader replays, one request at a time, so that two requests do not both send a letter."""
    name = request.parts["name"]
    await context.herder.check_leader()
    async with context.changing(name):
        await context.catch_up()
        if not (properties := context.herder.properties_of(name)).get(_KEY, "").strip():
            raise BadRequest(f"The connector {name} has no {_KEY}.")
        return json_response((await context.state.host.call(jobs.replay_dead_letters, properties))._asdict())
