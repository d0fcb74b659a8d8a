"""`ottla connect pause`, `resume` and `restart`: change a connector's state, and wait for the result."""

import asyncio
import json
from typing import Final
from urllib.parse import quote

import click

from ottla.cli.commands.connect.rest_client import WorkerClient, run_with_client, worker_options
from ottla.cli.commands.connect.show import Json, connector_screen, fetch_overview
from ottla.cli.targets.http_access import HttpEndpoint
from ottla.cli.terminal.options import combined, json_option
from ottla.cli.terminal.output import EXIT_PROBLEMS, progress, render

_TIMEOUT_S = 30
_POLL_S: Final = 0.2
_SETTLE_S: Final = 1.0
"""How long a state must last to count as the result. Workers report their states asynchronously, so the
first responses can show the state from before the request, and a task can fail just after it has started."""
_options = combined(click.argument("name"), worker_options, json_option)


@click.command()
@_options
def pause(endpoint: HttpEndpoint, name: str, *, as_json: bool) -> int:
    """Pause a connector and its tasks.

    The exit code is 3 if they haven't paused within 30 seconds.
    """

    async def work(worker: WorkerClient) -> int:
        await worker.call("PUT", _path(name, "pause"))
        return await _report_result(worker, name, "PAUSED", done="Paused", as_json=as_json)

    return run_with_client(endpoint, work)


@click.command()
@_options
def resume(endpoint: HttpEndpoint, name: str, *, as_json: bool) -> int:
    """Resume a paused or stopped connector.

    The exit code is 3 if the connector or a task fails, or isn't running within 30 seconds.
    """

    async def work(worker: WorkerClient) -> int:
        await worker.call("PUT", _path(name, "resume"))
        return await _report_result(worker, name, "RUNNING", done="Resumed", as_json=as_json)

    return run_with_client(endpoint, work)


@click.command()
@_options
def restart(endpoint: HttpEndpoint, name: str, *, as_json: bool) -> int:
    """Restart a connector and its tasks.

    A paused or stopped connector keeps its state. The exit code is 3 if the connector or a task fails, or
    hasn't restarted within 30 seconds.
    """

    async def work(worker: WorkerClient) -> int:
        [connector] = (await fetch_overview(worker, name))["connectors"]
        wanted = connector["state"] if connector["state"] in ("PAUSED", "STOPPED") else "RUNNING"
        await worker.call("POST", _path(name, "restart?includeTasks=true"))
        return await _report_result(worker, name, wanted, done="Restarted", as_json=as_json)

    return run_with_client(endpoint, work)


def _path(name: str, action: str) -> str:
    return f"/connectors/{quote(name, safe='')}/{action}"


async def _report_result(worker: WorkerClient, name: str, wanted: str, *, done: str, as_json: bool) -> int:
    """Wait for the connector to reach the `wanted` state, print the result, and return the exit code."""
    with progress(f"Waiting until {name} is {wanted}"):
        overview = await _wait_until_settled(worker, name, wanted)
    [connector] = overview["connectors"]
    is_reached = _states(connector) == {wanted}

    if as_json:
        print(json.dumps(overview, indent=2))
    elif is_reached:
        print(render([f"{done} connector {name}. It is {wanted}."]))
    else:
        print(
            render(
                [f"The connector {name} did not reach the state {wanted}.", "", *connector_screen(overview)]
            )
        )
    return 0 if is_reached else EXIT_PROBLEMS


async def _wait_until_settled(worker: WorkerClient, name: str, wanted: str) -> Json:
    """Return the overview once the connector is in the `wanted` state or has failed, or at the timeout."""
    now_s = asyncio.get_running_loop().time
    deadline_s = now_s() + _TIMEOUT_S
    previous = set[str]()
    changed_s = now_s()

    while True:
        overview = await fetch_overview(worker, name)
        states = _states(overview["connectors"][0])
        if states != previous:
            previous = states
            changed_s = now_s()

        # A failed task can still pause, so a failure is only final if the task should be running.
        is_final = states <= ({wanted, "FAILED"} if wanted == "RUNNING" else {wanted})
        if (is_final and now_s() - changed_s >= _SETTLE_S) or now_s() >= deadline_s:
            return overview
        await asyncio.sleep(_POLL_S)


def _states(connector: Json) -> set[str]:
    """Return the states of a connector and its tasks.

    If no worker reports a task's progress, its stored state may be left over from a worker that has crashed.
    """
    tasks = ("UNASSIGNED" if task["records"] is None else task["state"] for task in connector["tasks"])
    return {connector["state"], *tasks}
