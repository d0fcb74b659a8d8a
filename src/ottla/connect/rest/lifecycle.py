"""The endpoints that show and change connector and task states."""

import re
from collections.abc import Collection
from http import HTTPStatus
from typing import Any

import msgspec

from ottla.connect.api.snapshot_source import SnapshotRequest
from ottla.connect.core.config_state import Restart, TargetState
from ottla.connect.core.status_state import State, Subject
from ottla.connect.core.task_spec import TaskId
from ottla.connect.herder.errors import BadRequest, NotFound
from ottla.connect.rest.bodies import read_flag
from ottla.connect.rest.context import Context
from ottla.web.errors import HttpError
from ottla.web.messages import Request, Response, json_response


async def get_status(context: Context, request: Request) -> Response:
    await context.wait_for_plugins()
    return json_response(describe_status(context, request.parts["name"]))


async def get_task_status(context: Context, request: Request) -> Response:
    return json_response(describe_subject(context, _task(request)))


async def pause(context: Context, request: Request) -> Response:
    await context.herder.set_target(request.parts["name"], TargetState.PAUSED)
    return Response(HTTPStatus.ACCEPTED)


async def resume(context: Context, request: Request) -> Response:
    await context.herder.set_target(request.parts["name"], TargetState.STARTED)
    return Response(HTTPStatus.ACCEPTED)


async def stop(context: Context, request: Request) -> Response:
    await context.herder.set_target(request.parts["name"], TargetState.STOPPED)
    return Response(HTTPStatus.NO_CONTENT)


async def restart(context: Context, request: Request) -> Response:
    """Restart a connector, and its tasks if requested (KIP-745)."""
    name = request.parts["name"]
    wanted = Restart(name, read_flag(request, "includeTasks"), read_flag(request, "onlyFailed"))
    restarting = await context.herder.restart(wanted)
    if wanted == Restart(name):
        return Response(HTTPStatus.NO_CONTENT)
    return json_response(describe_status(context, name, restarting), HTTPStatus.ACCEPTED)


async def restart_task(context: Context, request: Request) -> Response:
    await context.herder.restart_task(_task(request))
    return Response(HTTPStatus.NO_CONTENT)


async def request_snapshot(context: Context, request: Request) -> Response:
    """Request a snapshot of some tables, or dismiss their warnings."""
    try:
        wanted = msgspec.convert(request.json(), SnapshotRequest)
    except msgspec.ValidationError as error:
        shape = '{"action": "snapshot", "tables": ["SCHEMA.TABLE"]}'
        raise BadRequest(f"{error}. The body must be {shape}, or the same with dismiss.") from None
    await context.herder.request_snapshot(request.parts["name"], wanted)
    return Response(HTTPStatus.ACCEPTED)


def describe_status(context: Context, name: str, restarting: Collection[Subject] = ()) -> dict[str, Any]:
    """Return Kafka's `ConnectorStateInfo`. Raises NotFound."""
    tasks = [task for task in context.state.configs.task_ids(name) if task in context.state.statuses.statuses]
    subjects: list[Subject] = [name, *tasks]
    connector, *described = (
        describe_subject(context, subject) | ({"state": State.RESTARTING} if subject in restarting else {})
        for subject in subjects
    )
    return {"name": name, "connector": connector, "tasks": described, "type": context.type_of(name)}


def describe_subject(context: Context, subject: Subject) -> dict[str, Any]:
    """Return the status of a connector or a task. Raises NotFound."""
    name = subject.connector if isinstance(subject, TaskId) else subject
    status = context.state.statuses.statuses.get(subject)
    if status is None or name not in context.state.configs.connectors:
        raise NotFound(f"No status found for {'connector' if subject == name else 'task'} {subject}")

    if context.state.plan is None and status.worker_id == context.state.worker_id:
        # The stored status is stale, because the worker can't update it while the brokers are unavailable.
        status = status._replace(state=State.UNASSIGNED, trace=None)

    described = {"id": subject.task} if isinstance(subject, TaskId) else {}
    trace = {"trace": context.without_secrets(name, status.trace)} if status.trace else {}
    return {
        **described,
        "state": status.state,
        "worker_id": status.worker_id,
        **trace,
        "version": status.version,
    }


def _task(request: Request) -> TaskId:
    if not re.fullmatch(r"-?[0-9]{1,9}", request.parts["task"]):
        raise HttpError(HTTPStatus.NOT_FOUND)
    return TaskId(request.parts["name"], int(request.parts["task"]))
