"""`ottla may-stop`: check or wait until a node may stop without an outage."""

import asyncio
import json
import math
from typing import Any, Final

import click

from ottla.cli.toolkit.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.toolkit.options import json_option, node_id_of
from ottla.cli.toolkit.output import EXIT_PROBLEMS, Screen, render, styled, suggestion_text
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.overview.cluster.stop_check import check_stop
from ottla.overview.cluster.stopping import StopObstacle

_POLL_S: Final = 1.0


@click.command()
@cluster_options("ID")
@click.option("--wait", is_flag=True, help="Wait until the other nodes are in sync.")
@click.option("--timeout", type=click.FloatRange(0), metavar="SECONDS", help="Wait, but at most this long.")
@click.option(
    "--accept-outage",
    is_flag=True,
    help="Accept an outage for lack of spare replicas, controllers or disk space.",
)
@json_option
def command(
    target: TargetCluster, node: str, *, wait: bool, timeout: float | None, accept_outage: bool, as_json: bool
) -> int:
    """Check whether the broker or controller ID may stop while clients continue to read and write.

    The exit code is 0 if it may, and 3 if topics or the quorum need it. Waiting can't help a topic that needs
    all its replicas, a quorum of one or two, or another broker that is low on disk space: --wait then waits
    for everything else, and exits with 3.
    """
    node_id = node_id_of(node)
    if timeout is None:
        timeout = math.inf if wait else 0
    obstacles = run_connected(target, lambda cluster: _wait(cluster, node_id, timeout))
    if obstacles and obstacles[0].cause == "permission":
        raise click.ClickException(obstacles[0].what)
    may_stop = all(accept_outage and obstacle.is_permanent for obstacle in obstacles)
    if as_json:
        result = {"node": node_id, "mayStop": may_stop, "obstacles": list(map(_obstacle_json, obstacles))}
        print(json.dumps(result, indent=2))
    else:
        print(render(_screen(node_id, obstacles, may_stop=may_stop)))
    return 0 if may_stop else EXIT_PROBLEMS


async def _wait(cluster: Cluster, node_id: int, timeout_s: float) -> list[StopObstacle]:
    """Return the obstacles as soon as only permanent ones are left, or after the timeout."""
    now_s = asyncio.get_running_loop().time
    deadline_s = now_s() + timeout_s
    reported = ""
    while True:
        try:
            obstacles = await check_stop(cluster, node_id)
        except CallTimedOut:
            if now_s() >= deadline_s:
                raise
            reason = "No broker responds."
        else:
            reason = " ".join(obstacle.what for obstacle in obstacles if not obstacle.is_permanent)
            if not reason or now_s() >= deadline_s:
                return obstacles
        if reason != reported:
            click.echo(f"Waiting: {reason}", err=True)
            reported = reason
        await asyncio.sleep(_POLL_S)


def _screen(node_id: int, obstacles: list[StopObstacle], *, may_stop: bool) -> Screen:
    verdict = "may stop" if may_stop else "must not stop"
    lines: Screen = [styled(f"Node {node_id} {verdict}.", "green" if may_stop else "red")]
    for obstacle in obstacles:
        lines.append(styled("! ", "yellow", obstacle.what))
        lines += [f"  {suggestion_text(obstacle.suggestion)}"] if obstacle.suggestion else []
    if not may_stop and all(obstacle.is_permanent for obstacle in obstacles):
        lines.append("Waiting does not change this. To stop the node anyway, add --accept-outage.")
    return lines


def _obstacle_json(obstacle: StopObstacle) -> dict[str, Any]:
    return {
        "cause": obstacle.cause,
        "permanent": obstacle.is_permanent,
        "topics": obstacle.topics,
        "what": obstacle.what,
        "help": suggestion_text(obstacle.suggestion),
    }
