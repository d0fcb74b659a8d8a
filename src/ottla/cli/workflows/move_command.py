"""The workflow behind `rebalance` and `decommission`: plan, confirm, move, and clean up if interrupted."""

import asyncio
import json
import re
import signal
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import click

from ottla.cli.targets.cluster_access import TargetCluster, run_connected
from ottla.cli.targets.hints import hint_command
from ottla.cli.terminal.options import combined, confirm, json_option, yes_option
from ottla.cli.terminal.output import Screen, render
from ottla.cli.terminal.plan_display import ProgressDisplay, moves_screen, plan_json, plan_screen
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.host.signals import add_signal_handler, remove_signal_handler
from ottla.operations.mover.fetching import fetch_layout
from ottla.operations.mover.mover import Mover
from ottla.operations.mover.permissions import move_permission_error
from ottla.operations.planner.layout import Goal, Layout, Move, PlanningError
from ottla.operations.planner.plan import moves_in_progress, plan_moves
from ottla.overview.phrases import join_with_and
from ottla.protocol.errors import KafkaError

DEFAULT_BYTES_PER_S: Final = 50_000_000
_FACTORS: Final = {"": 1, "k": 10**3, "m": 10**6, "g": 10**9}
_RATES: Final = range(10**3, 10**15)


def _parse_rate(_: click.Context, __: click.Parameter, text: str) -> int:
    match = re.fullmatch(r"(\d{1,15}(?:\.\d+)?) ?([kmg]?)b?(?:/s)?", text.lower())
    if not match or (rate := int(float(match[1]) * _FACTORS[match[2]])) not in _RATES:
        raise click.BadParameter(f"{text!r} is not a rate of at least 1kB, such as 50MB or 50000000.")
    return rate


move_options = combined(
    click.option(
        "--throttle",
        default=f"{DEFAULT_BYTES_PER_S // 10**6}MB",
        metavar="RATE",
        callback=_parse_rate,
        help="Limit each broker's send and receive rates for the moves, in bytes per second.",
    ),
    click.option("--dry-run", is_flag=True, help="Show the plan without applying it."),
    click.option("--cancel", is_flag=True, help="Cancel the moves in progress, and remove their throttle."),
    yes_option,
    json_option,
)


@dataclass(frozen=True, slots=True)
class MoveCommand:
    """A command that moves replicas, configured by the values of its `move_options`."""

    target: TargetCluster
    goal: Goal
    throttle: int
    dry_run: bool
    cancel: bool
    yes: bool
    as_json: bool

    def run(self) -> None:
        if self.as_json and not (self.yes or self.dry_run):
            raise click.UsageError("--json can't ask for confirmation. Add --yes or --dry-run.")

        try:
            layout = run_connected(self.target, _fetch_layout)
            moves = self._cancel(layout) if self.cancel else self._move(layout)
        except PlanningError as error:
            raise click.ClickException(str(error)) from None
        except asyncio.CancelledError:
            raise click.exceptions.Exit(128 + signal.SIGTERM) from None

        if self.as_json:
            outcome = "cancelled" if self.cancel else "done"
            status = "planned" if self.dry_run else outcome
            print(json.dumps({"status": status, **plan_json(layout, moves)}, indent=2))

    def _move(self, layout: Layout) -> list[Move]:
        moves = plan_moves(layout, self.goal)
        leaving = sorted(self.goal.leaving & layout.brokers.keys())

        for broker in sorted(self.goal.leaving - layout.brokers.keys()):
            self._print([f"Broker {broker} is not registered, and has no replicas."])
        self._print(plan_screen(layout, moves, self.throttle) if moves else ["Nothing needs to move."])
        if leaving:
            self._print([f"To unregister: broker {join_with_and(leaving)}."])
        if self.dry_run:
            return moves

        if moves or leaving:
            if refusal := run_connected(self.target, lambda cluster: move_permission_error(cluster, moves)):
                raise PlanningError(f"Nothing was changed. {refusal}")
            if not self.yes:
                confirm("Carry out this plan?")

        # Run even an empty plan, to remove any throttle left behind by a command that was killed.
        run_connected(
            self.target, lambda cluster: run_moves_with_progress(cluster, self.goal, moves, self.throttle)
        )

        for broker in leaving:
            self._print(
                ["", f"Broker {broker} is empty and unregistered. If it restarts, it registers again."]
            )
        if moves and not leaving:
            self._print(["", "All moves are complete."])
        return moves

    def _cancel(self, layout: Layout) -> list[Move]:
        moves = moves_in_progress(layout, self.goal)
        self._print(moves_screen(moves) if moves else ["No moves are in progress."])
        if self.dry_run:
            return moves

        if moves and not self.yes:
            confirm("Cancel these moves?")
        run_connected(self.target, lambda cluster: Mover(cluster, self.throttle).cancel(moves))
        if moves:
            self._print(["These moves were cancelled, and their throttle was removed."])
        return moves

    def _print(self, screen: Screen) -> None:
        if not self.as_json:
            print(render(screen), flush=True)


async def run_moves_with_progress(
    cluster: Cluster, goal: Goal, moves: Sequence[Move], bytes_per_s: int
) -> None:
    """Move replicas while showing a progress bar, cancelling unfinished moves on an error or a signal."""
    display = ProgressDisplay()
    mover = Mover(cluster, bytes_per_s, on_progress=display.show, on_notice=display.notify)
    moving = asyncio.ensure_future(mover.execute_plan(goal, moves))
    add_signal_handler(signal.SIGTERM, moving.cancel)

    try:
        with display.bar:
            await moving
    except (asyncio.CancelledError, PlanningError, KafkaError):
        try:
            await mover.cancel(mover.unfinished)
        except KafkaError as error:
            display.notify(
                f"Some moves or their throttle may still be active: {error} Run the command again to "
                "continue, or add --cancel."
            )
        else:
            display.notify(
                "Unfinished moves were cancelled, and their throttle was removed. Run again to continue."
            )
        raise
    finally:
        remove_signal_handler(signal.SIGTERM)


async def _fetch_layout(cluster: Cluster) -> Layout:
    try:
        return await fetch_layout(cluster)
    except CallTimedOut:
        overview = hint_command("status", cluster.address)
        raise PlanningError(
            f"The brokers or the controllers are not responding. To see which: {overview}"
        ) from None
