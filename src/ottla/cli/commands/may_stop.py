"""`ottla may-stop`: check or wait until a node can stop without an outage."""

import asyncio
import json
import math
from typing import Any, Final

import click

from ottla.cli.targets.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.targets.hints import format_hint
from ottla.cli.terminal.options import json_option, node_id_of
from ottla.cli.terminal.output import EXIT_PROBLEMS, Screen, format_suggestion, render, styled
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.overview.cluster.stop_check import check_stop
from ottla.overview.cluster.stopping import StopBlocker

_POLL_S: Final = 1.0


@click.command()
@cluster_options("ID")
@click.option("--wait", is_flag=True, help="Wait until the other nodes are in sync.")
@click.option(
    "--timeout", type=click.FloatRange(0), metavar="SECONDS", help="Like --wait, but give up after this long."
)
@click.option(
    "--accept-outage",
    is_flag=True,
    help="Accept an outage caused by a lack of spare replicas, controllers or disk space.",
)
@json_option
def command(
    target: TargetCluster, node: str, *, wait: bool, timeout: float | None, accept_outage: bool, as_json: bool
) -> int:
    """Check whether broker or controller ID can be stopped without interrupting reads and writes.

    The exit code is 0 if it is safe to stop, and 3 if a topic or the quorum depends on it.

    Some problems can't be solved by waiting: a topic that needs all its replicas, a quorum of only one or two
    controllers, or another broker that is low on disk space. In these cases, --wait waits for any other
    problems to clear and then exits with code 3.
    """
    node_id = node_id_of(node)
    if timeout is None:
        timeout = math.inf if wait else 0

    blockers = run_connected(target, lambda cluster: _wait(cluster, node_id, timeout))
    if blockers and blockers[0].cause == "permission":
        raise click.ClickException(blockers[0].what)

    may_stop = all(accept_outage and blocker.is_permanent for blocker in blockers)
    if as_json:
        result = {"node": node_id, "mayStop": may_stop, "blockers": list(map(_blocker_json, blockers))}
        print(json.dumps(result, indent=2))
    else:
        print(render(_screen(node_id, blockers, may_stop=may_stop)))
    return 0 if may_stop else EXIT_PROBLEMS


async def _wait(cluster: Cluster, node_id: int, timeout_s: float) -> list[StopBlocker]:
    """Poll until only permanent blockers remain or the timeout expires, and return the blockers."""
    now_s = asyncio.get_running_loop().time
    deadline_s = now_s() + timeout_s
    reported = ""
    while True:
        try:
            blockers = await check_stop(cluster, node_id)
        except CallTimedOut:
            if now_s() >= deadline_s:
                raise
            reason = "No broker is responding."
        else:
            reason = " ".join(blocker.what for blocker in blockers if not blocker.is_permanent)
            if not reason or now_s() >= deadline_s:
                return blockers

        if reason != reported:
            click.echo(f"Waiting: {reason}", err=True)
            reported = reason
        await asyncio.sleep(_POLL_S)


def _screen(node_id: int, blockers: list[StopBlocker], *, may_stop: bool) -> Screen:
    verdict = "may stop" if may_stop else "must not stop"
    lines: Screen = [styled(f"Node {node_id} {verdict}.", "green" if may_stop else "red")]
    for blocker in blockers:
        lines.append(styled("! ", "yellow", blocker.what))
        lines += [f"  {format_hint(blocker.suggestion)}"] if blocker.suggestion else []
    if not may_stop and all(blocker.is_permanent for blocker in blockers):
        lines.append("Waiting won't help. To stop the node anyway, add --accept-outage.")
    return lines


def _blocker_json(blocker: StopBlocker) -> dict[str, Any]:
    return {
        "cause": blocker.cause,
        "permanent": blocker.is_permanent,
        "topics": blocker.topics,
        "message": blocker.what,
        "remedy": format_suggestion(blocker.suggestion),
    }
