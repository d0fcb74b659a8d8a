"""The endpoints that create, read, update and delete connectors."""

from contextlib import suppress
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import quote

from ottla.connect.core.config_state import Properties, TargetState
from ottla.connect.herder.errors import BadRequest
from ottla.connect.rest.bodies import read_properties
from ottla.connect.rest.context import Context
from ottla.connect.rest.lifecycle import describe_status
from ottla.connect.tasks.secrets import Secrets
from ottla.web.errors import HttpError
from ottla.web.messages import Request, Response, json_response

_TARGETS: Final = {
    "RUNNING": TargetState.STARTED,
    "PAUSED": TargetState.PAUSED,
    "STOPPED": TargetState.STOPPED,
}
_CREATION: Final = 'The body must be {"name": "...", "config": {...}}, and may include "initial_state".'


async def list_connectors(context: Context, request: Request) -> Response:
    await context.catch_up()
    names = sorted(context.state.configs.connectors)
    wanted = [value for name, value in request.parameters if name == "expand"]
    if not wanted:
        return json_response(names)

    if "status" in wanted:
        names = [name for name in names if name in context.state.statuses.statuses]

    parts = {
        part: describe for part, describe in (("status", describe_status), ("info", _info)) if part in wanted
    }
    return json_response({name: {part: parts[part](context, name) for part in parts} for name in names})


async def get_info(context: Context, request: Request) -> Response:
    await context.catch_up()
    return json_response(_info(context, request.parts["name"]))


async def get_config(context: Context, request: Request) -> Response:
    await context.catch_up()
    return json_response(_info(context, request.parts["name"])["config"])


async def list_tasks(context: Context, request: Request) -> Response:
    await context.catch_up()
    name = request.parts["name"]
    context.herder.properties_of(name)

    if (task_set := context.state.configs.task_sets.get(name)) is None:
        return json_response([])
    secrets = Secrets(task_set.connector, context.state.plugins)
    tasks = enumerate(map(secrets.redact_task, task_set.tasks))
    return json_response(
        [{"id": {"connector": name, "task": index}, "config": properties} for index, properties in tasks]
    )


async def create(context: Context, request: Request) -> Response:
    body = request.json()
    if not isinstance(body, dict) or not {"config"} <= body.keys() <= {"name", "config", "initial_state"}:
        raise BadRequest(_CREATION)

    fields, _ = read_properties({key: body[key] for key in body if key != "config"})
    state = fields.get("initial_state")
    if state is not None and state.upper() not in _TARGETS:
        raise BadRequest(f"initial_state must be one of: {', '.join(_TARGETS)}")

    name = name_to_create(request)
    properties, nulls = _named(name, body["config"])

    await context.herder.check_leader()
    async with context.changing(name):
        properties = await _validate_properties(context, name, properties, nulls)
        target = None if state is None else _TARGETS[state.upper()]
        await context.herder.put_connector(name, properties, may_replace=False, target=target)
        return _created(context, request, name)


def name_to_create(request: Request) -> str:
    """Return the connector name from a `create` request, or an empty string if it has no valid name."""
    with suppress(HttpError, BadRequest):
        if isinstance(body := request.json(), dict):
            fields, _ = read_properties({"name": body.get("name")})
            return fields.get("name", "").strip()
    return ""


async def put_config(context: Context, request: Request) -> Response:
    name = request.parts["name"]
    properties, nulls = _named(name, request.json())
    await context.herder.check_leader()
    async with context.changing(name):
        properties = await _validate_properties(context, name, properties, nulls)
        is_new = await context.herder.put_connector(name, properties, may_replace=True)
        return _created(context, request, name) if is_new else json_response(_info(context, name))


async def patch_config(context: Context, request: Request) -> Response:
    """Update selected settings. A null value removes the setting (KIP-477)."""
    name = request.parts["name"]
    changed, removed = _named(name, request.json())
    await context.herder.check_leader()

    async with context.changing(name):
        await context.herder.refresh()
        removed = list(map(context.secrets_of(name).masked_key, removed))
        kept = {key: text for key, text in _info(context, name)["config"].items() if key not in removed}
        properties = await _validate_properties(context, name, kept | changed, [])
        await context.herder.put_connector(name, properties, may_replace=True)
        return json_response(_info(context, name))


async def delete(context: Context, request: Request) -> Response:
    async with context.changing(request.parts["name"]):
        await context.herder.delete_connector(request.parts["name"])
    return Response(HTTPStatus.NO_CONTENT)


async def list_topics(context: Context, request: Request) -> Response:
    _check_tracking(context)
    name = request.parts["name"]
    return json_response({name: {"topics": sorted(context.state.statuses.topics.get(name, ()))}})


async def reset_topics(context: Context, request: Request) -> Response:
    _check_tracking(context)
    if not context.state.config.topic_tracking_allow_reset:
        raise HttpError(HTTPStatus.FORBIDDEN, "Topic tracking reset is disabled.")
    await context.herder.reset_topics(request.parts["name"])
    return Response(HTTPStatus.ACCEPTED)


def _check_tracking(context: Context) -> None:
    if not context.state.config.topic_tracking_enable:
        raise HttpError(HTTPStatus.FORBIDDEN, "Topic tracking is disabled.")


def _named(name: str, given: object) -> tuple[dict[str, str], list[str]]:
    properties, nulls = read_properties(given)
    if (included := properties.setdefault("name", name)) != name:
        raise BadRequest(
            f"Connector name configuration ({included}) doesn't match connector name in the URL ({name})"
        )
    return properties, [key for key in nulls if key != "name"]


async def _validate_properties(
    context: Context, name: str, given: Properties, nulls: list[str]
) -> dict[str, str]:
    """Validate properties, and return them with any masked secrets restored. Raises BadRequest."""
    await context.herder.refresh()
    properties = context.with_secrets(name, given)
    result = await context.validate(properties, nulls)

    if errors := [error for entry in result["configs"] for error in entry["value"]["errors"]]:
        lines = [
            f"Connector configuration is invalid and contains the following {len(errors)} error(s):",
            *errors,
            "You can also find the above list of errors at the endpoint "
            "`/connector-plugins/{connectorType}/config/validate`",
        ]
        raise BadRequest("\n".join(lines))
    return properties


def _info(context: Context, name: str) -> dict[str, Any]:
    context.herder.properties_of(name)
    return {
        "name": name,
        "config": context.secrets_of(name).redacted(),
        "tasks": [task._asdict() for task in context.state.configs.task_ids(name)],
        "type": context.type_of(name),
    }


def _created(context: Context, request: Request, name: str) -> Response:
    location = f"{request.base_url}/connectors/{quote(name, safe='')}"
    return json_response(_info(context, name) | {"tasks": []}, HTTPStatus.CREATED, {"Location": location})
