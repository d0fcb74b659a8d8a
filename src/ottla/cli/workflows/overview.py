"""Displays some part of a cluster's state as tables or JSON, either once or repeatedly."""

import asyncio
import json
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

import click

from ottla.cli.targets.cluster_access import TargetCluster, run_connected
from ottla.cli.terminal.options import combined, json_option
from ottla.cli.terminal.output import EXIT_PROBLEMS, EXIT_UNKNOWN, Screen, render
from ottla.client.connecting.cluster import Cluster

State = TypeVar("State")
view_options = combined(
    click.option("--watch", is_flag=True, help="Refresh every 2 seconds until you press Ctrl+C."),
    click.option(
        "--interval",
        type=click.FloatRange(0, min_open=True),
        metavar="SECONDS",
        help="Refresh at this interval.",
    ),
    json_option,
)


@dataclass(frozen=True)  # with slots, `Overview[State](…)` raises a TypeError on Python 3.11 and early 3.12
class Overview(Generic[State]):
    """Defines how a command displays the state that it fetches."""

    screen: Callable[[State], Screen]
    as_json: Callable[[State], Any]
    has_problems: Callable[[State], bool] = lambda state: False
    is_unknown: Callable[[State], bool] = lambda state: False

    def show_cluster(
        self, target: TargetCluster, fetch: Callable[[Cluster], Awaitable[State]], **view: Any
    ) -> int:
        """Connect to a cluster, and `show` its state."""
        return run_connected(target, lambda cluster: self.show(lambda: fetch(cluster), **view))

    async def show(
        self, fetch: Callable[[], Awaitable[State]], *, watch: bool, interval: float | None, as_json: bool
    ) -> int:
        """Print the state as requested by the `view_options`, and return the exit code."""
        if not watch and interval is None:
            state = await fetch()
            print(json.dumps(self.as_json(state), indent=2) if as_json else render(self.screen(state)))
            if self.has_problems(state):
                return EXIT_PROBLEMS
            return EXIT_UNKNOWN if self.is_unknown(state) else 0

        try:
            while True:
                state = await fetch()
                text = json.dumps(self.as_json(state)) if as_json else render([*self.screen(state), ""])
                if not as_json:
                    click.clear()
                print(text, flush=True)
                await asyncio.sleep(interval or 2)
        except asyncio.CancelledError:  # Ctrl+C is the normal way to stop watching
            return 0
