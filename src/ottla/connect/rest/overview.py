"""`GET /ottla/overview`: lists all connectors and tasks, with progress collected from each worker."""

import asyncio
import json
from http import HTTPStatus
from typing import Any, Final

from ottla.connect.api.errors import ConnectError
from ottla.connect.core.status_state import ACTIVITY, State, Subject
from ottla.connect.core.task_spec import TaskId
from ottla.connect.rest.context import Context
from ottla.protocol.errors import KafkaError
from ottla.web.http_client import PeerUnreachable
from ottla.web.messages import Request, Response, json_response

_ASK_S: Final = 3
_LAG_S: Final = 10
_UNKNOWN: Final = dict.fromkeys(
    ("records", "failed_records", "duplicates", "lag", "last_error", "is_stalled", "waiting_records")
)
_Progress = dict[str, dict[str, Any]]
"""The progress of each task, keyed by a task name such as `lines-0`."""


async def get_overview(context: Context, request: Request) -> Response:
    """Return an overview of all workers, connectors and tasks.

    With `?scope=worker`, return only this worker's task progress. Workers use that scope to query each other.
    With `?lag=NAME`, also return that sink's `lag` while its tasks can't measure it. This has to be
    requested, because it starts a process and connects to the brokers.
    """
    if request.parameter("scope") == "worker":
        return json_response(_progress_here(context))

    plan = context.state.plan
    urls = [context.state.url] if plan is None else sorted({share.url for share in plan.shares})
    responses, _ = await asyncio.gather(
        asyncio.gather(*(_progress_at(context, request, url) for url in urls)), context.catch_up()
    )

    progress = {task: report for reports, _ in responses for task, report in reports.items()}
    workers = [
        {"url": url, "is_leader": plan is not None and url == plan.leader_url, "error": error}
        for url, (_, error) in zip(urls, responses, strict=True)
    ]
    connectors = [_connector(context, name, progress) for name in sorted(context.state.configs.connectors)]
    for connector in connectors:
        if connector["name"] == request.parameter("lag") and _lacks_lag(connector):
            connector["lag"] = await _committed_lag(context, connector["name"])

    brokers = ",".join(context.state.config.bootstrap_servers)
    return json_response({"workers": workers, "connectors": connectors, "bootstrap_servers": brokers})


def _connector(context: Context, name: str, progress: _Progress) -> dict[str, Any]:
    return {
        "name": name,
        "type": context.type_of(name),
        "class": context.herder.properties_of(name).get("connector.class"),
        **_status(context, name, name),
        "tasks": [
            {"id": task.task, **_status(context, name, task), **progress.get(str(task), _UNKNOWN)}
            for task in context.state.configs.task_ids(name)
        ],
    }


def _lacks_lag(connector: dict[str, Any]) -> bool:
    lags = [task["lag"] for task in connector["tasks"]]
    return connector["type"] == "sink" and (not lags or None in lags)


async def _committed_lag(context: Context, name: str) -> int | None:
    try:
        async with asyncio.timeout(_LAG_S):
            return await context.herder.committed_lag(name)
    except (TimeoutError, ConnectError, KafkaError):  # the states are still useful without it
        return None


def _status(context: Context, name: str, subject: Subject) -> dict[str, Any]:
    status = context.state.statuses.statuses.get(subject)
    if status is None:
        return {"state": State.UNASSIGNED, "worker_id": None, "trace": None, "activity": None}
    trace, _, activity = context.without_secrets(name, status.trace or "").partition(ACTIVITY)
    texts = {"trace": trace.rstrip() or None, "activity": activity or None}
    return {"state": status.state, "worker_id": status.worker_id, **texts}


async def _progress_at(context: Context, request: Request, url: str) -> tuple[_Progress, str | None]:
    """Fetch a worker's task progress, along with an error message if there was a problem."""
    if url == context.state.url:
        is_member = context.state.plan is not None
        return _progress_here(context), None if is_member else "The worker is not a member of its group."

    try:
        response = await context.ask(url, request, "/ottla/overview?scope=worker", _ASK_S)
        if response.status != HTTPStatus.OK:
            return {}, response.error_message
        return {
            task: {key: report[key] for key in _UNKNOWN} for task, report in json.loads(response.body).items()
        }, None
    except PeerUnreachable as error:
        return {}, str(error)
    except (ValueError, LookupError, TypeError, AttributeError):
        return {}, f"The program at {url} is not an Ottla worker."


def _progress_here(context: Context) -> _Progress:
    return {str(task): _task_progress(context, task) for task in context.herder.supervisor.tasks}


def _task_progress(context: Context, task: TaskId) -> dict[str, Any]:
    supervised = context.herder.supervisor.tasks[task]
    progress = supervised.progress
    error = progress.last_error or supervised.last_failure or None
    return {
        "records": progress.records,
        "failed_records": progress.failed_records,
        "duplicates": progress.duplicates,
        "lag": progress.lag,
        "last_error": error and context.without_secrets(task.connector, error),
        "is_stalled": supervised.stall is not None,
        "waiting_records": [
            record._asdict() | record.partition._asdict() for record in supervised.waiting_records
        ],
    }
