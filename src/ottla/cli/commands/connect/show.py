"""`ottla connect`: show the status of all connectors on one screen, or the tasks of one connector."""

import asyncio
from collections.abc import AsyncIterator, Iterator
from difflib import get_close_matches
from typing import Any, Final
from urllib.parse import quote

import click

from ottla.cli.commands.connect.rest_client import WorkerClient, run_with_client
from ottla.cli.targets.addresses import CONNECT
from ottla.cli.targets.hints import hint_command
from ottla.cli.targets.http_access import HttpEndpoint, endpoint_options
from ottla.cli.terminal.output import Screen, escape_control_chars, format_number, styled, table
from ottla.cli.workflows.overview import Overview, view_options
from ottla.client.core.dead_letter import reader_name
from ottla.operations.apply.change import ApplyRefused

_SAMPLE_S: Final = 1.0
"""The interval between samples. Tasks report their progress once per second."""
_TITLES: Final = ("CONNECTOR", "TYPE", "STATE", "TASKS", "RECORDS/S", "LAG", "INVALID")
_TASK_TITLES: Final = ("TASK", "STATE", "WORKER", "RECORDS/S", "LAG", "INVALID")
_COLOURS: Final = {"RUNNING": "green", "FAILED": "red", "STUCK": "red"}
Json = dict[str, Any]


@click.command("show")
@click.argument("name", required=False)
@endpoint_options(CONNECT)
@view_options
def command(endpoint: HttpEndpoint, name: str | None, **view: Any) -> int:
    """Show connector rates, lag and last errors (the default)."""
    overview = Overview(screen if name is None else connector_screen, lambda state: state, _has_problems)
    return run_with_client(endpoint, lambda client: overview.show(_samples(client, name).__anext__, **view))


async def fetch_overview(client: WorkerClient, name: str | None, *, with_lag: bool = False) -> Json:
    """Return the workers and all connectors, or only the named one. Raises ApplyRefused if it is missing.

    With `with_lag`, a named sink has a `lag` if its tasks don't report one, which takes longer.
    """
    query = f"?lag={quote(name, safe='', errors='replace')}" if name and with_lag else ""
    overview: Json = await client.call("GET", f"/ottla/overview{query}")
    if name is None:
        return overview

    connectors = {connector["name"]: connector for connector in overview["connectors"]}
    if name not in connectors:
        similar = "".join(f" Did you mean {match}?" for match in get_close_matches(name, connectors, n=1))
        raise ApplyRefused(escape_control_chars(f"There is no connector {name}.{similar}"))
    return overview | {"connectors": [connectors[name]]}


async def _samples(client: WorkerClient, name: str | None) -> AsyncIterator[Json]:
    """Yield the state of the connectors, with their rates since the previous sample."""
    now_s = asyncio.get_running_loop().time
    before = await fetch_overview(client, name)
    before_s = now_s()

    while True:
        await asyncio.sleep(before_s + _SAMPLE_S - now_s() if before["connectors"] else 0)
        overview = await fetch_overview(client, name, with_lag=True)
        add_rates(overview, before, now_s() - before_s)
        before = overview
        before_s = now_s()
        yield overview


def add_rates(overview: Json, before: Json, elapsed_s: float) -> None:
    """Add `records_per_second` to each task, allowing for counts that were reset by a restart."""
    counts = {
        (connector["name"], t["id"]): t["records"]
        for connector in before["connectors"]
        for t in connector["tasks"]
    }

    for connector in overview["connectors"]:
        for task in connector["tasks"]:
            count = task["records"]
            earlier = counts.get((connector["name"], task["id"])) or 0
            added = count
            if count is not None and count >= earlier:
                added = count - earlier
            task["records_per_second"] = None if added is None else round(added / elapsed_s)


def screen(overview: Json) -> Screen:
    workers = overview["workers"]
    connectors = overview["connectors"]
    lines: Screen = [
        f"{len(workers)} worker{'s' * (len(workers) > 1)}: {', '.join(worker['url'] for worker in workers)}",
        "",
    ]
    lines.append(table(_TITLES, map(_row, connectors)) if connectors else "No connectors.")
    return lines + _notes(overview)


def connector_screen(overview: Json) -> Screen:
    """Show the only connector in `overview`, with a row for each task."""
    [connector] = overview["connectors"]
    lines: Screen = [
        f"{connector['name']}: {connector['type']}, {connector['class']}, {connector['state']}",
        "",
    ]
    rows = [_task_row(connector, task) for task in connector["tasks"]]
    lines.append(table(_TASK_TITLES, rows) if rows else "No tasks.")
    if connector.get("lag") is not None:
        lines += ["", f"Lag: {format_number(connector['lag'])}, according to the committed offsets."]
    return lines + _notes(overview)


def _notes(overview: Json) -> Screen:
    notes = [f"{worker['url']}: {worker['error']}" for worker in overview["workers"] if worker["error"]]
    for connector in overview["connectors"]:
        notes += (
            [f"{connector['name']}: {escape_control_chars(connector['trace'])}"] if connector["trace"] else []
        )
        for task in connector["tasks"]:
            notes += (f"{connector['name']}, task {task['id']}: {note}" for note in _task_notes(task))
            for record in task.get("waiting_records") or ():
                notes.append(_skip_hint(connector["name"], record, overview["bootstrap_servers"]))
    return ["", *notes] if notes else []


def _task_notes(task: Json) -> Iterator[str]:
    if task["duplicates"]:
        yield f"duplicates dropped: {task['duplicates']}"
    # A running task's trace says where it is waiting but not why, whereas a failed task's trace already
    # contains the error.
    if task["last_error"] and (task["state"] == "RUNNING" or not task["trace"]):
        yield f"last error: {escape_control_chars(task['last_error'])}"
    if task["trace"]:
        yield escape_control_chars(task["trace"])
    if task.get("activity"):
        yield escape_control_chars(task["activity"])


def _skip_hint(connector: str, record: Json, brokers: str) -> str:
    position = f"{record['topic']}-{record['partition']}@{record['offset']}"
    reader = reader_name("sink", connector)
    command = hint_command("groups", "skip", reader, f"--at={position}", "--bootstrap-server", brokers)
    return f"  If the sink has a dead-letter topic, you can skip that record: {command}"


def _row(connector: Json) -> tuple[object, ...]:
    tasks = connector["tasks"]
    state = _state(connector)

    def total(key: str) -> str:
        numbers = [task[key] for task in tasks]
        return format_number(None if None in numbers else sum(numbers))

    running = sum(task["state"] == "RUNNING" for task in tasks)
    return (
        connector["name"],
        connector["type"],
        styled(state, _COLOURS.get(state, "yellow")),
        f"{running}/{len(tasks)}",
        total("records_per_second"),
        total("lag") if _has_lag(connector, state) else None,
        total("failed_records"),
    )


def _task_row(connector: Json, task: Json) -> tuple[object, ...]:
    state = _task_state(task)
    return (
        task["id"],
        styled(state, _COLOURS.get(state, "yellow")),
        task["worker_id"],
        format_number(task.get("records_per_second")),
        format_number(task["lag"]) if _has_lag(connector, state) else None,
        format_number(task["failed_records"]),
    )


def _has_lag(connector: Json, state: str) -> bool:
    return connector["type"] == "sink" and state not in ("PAUSED", "STOPPED")


def _state(connector: Json) -> str:
    """Return the worst state of a connector and its tasks."""
    states = {connector["state"], *map(_task_state, connector["tasks"])}
    order = ("FAILED", "STUCK", "WARNING", "STOPPED", "PAUSED", "RESTARTING", "UNASSIGNED", "RUNNING")
    return next(state for state in order if state in states)


def _task_state(task: Json) -> str:
    if task["state"] == "RUNNING" and task["trace"]:
        return "STUCK" if task["is_stalled"] else "WARNING"
    return str(task["state"])


def _has_problems(overview: Json) -> bool:
    has_unhealthy_connector = any(
        _state(connector) in ("FAILED", "STUCK", "WARNING") for connector in overview["connectors"]
    )
    return has_unhealthy_connector or any(worker["error"] for worker in overview["workers"])
