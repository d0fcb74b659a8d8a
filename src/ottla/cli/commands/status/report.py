"""Prints the `ottla status` report: any connection failure, the current state, and explanations."""

import asyncio
import json
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from typing import Any, NamedTuple

from ottla.cli.commands.status import connection, explanations
from ottla.cli.targets.cluster_access import TargetCluster, run_connected
from ottla.cli.terminal.output import EXIT_PROBLEMS, EXIT_UNKNOWN, Screen, render
from ottla.cli.workflows.overview import Overview
from ottla.client.connecting.cluster import Cluster
from ottla.overview.explanations.explanation import Explanation


class Report(NamedTuple):
    """The status of a cluster, group or topic, both as text (`lines`) and as JSON (`fields`)."""

    lines: Screen
    fields: Mapping[str, Any]
    explanations: Sequence[Explanation]
    exit_code: int
    repeats: Sequence[Explanation] = ()
    """Explanations whose cause already appears in `lines`. They are only included in the JSON output."""

    def screen(self, command_config: str | None = None) -> Screen:
        state = self.lines[:-1] if self.lines[-1] == "" else self.lines
        shown = [explanation for explanation in self.explanations if explanation not in self.repeats]
        return [*state, *explanations.screen(shown, command_config)]


def show_report(
    target: TargetCluster, reports_of: Callable[[Cluster], AsyncIterator[Report]], view: dict[str, Any]
) -> int:
    """Check the connection, print the report once or continuously, and return the exit code."""
    check = asyncio.run(connection.check(target))
    steps = {"connection": [connection.step_json(step) for step in check.steps]}
    if not check.succeeded and not view["as_json"]:
        print(render([*connection.screen(check.steps), ""]), flush=True)
    if not check.is_reachable:
        if view["as_json"]:
            print(json.dumps(steps, indent=2))
        return EXIT_UNKNOWN

    def as_json(report: Report) -> dict[str, Any]:
        explained = explanations.as_json(report.explanations, target.command_config)
        return {**steps, **report.fields, "explanations": explained}

    overview = Overview(
        lambda report: report.screen(target.command_config),
        as_json,
        has_problems=lambda report: report.exit_code == EXIT_PROBLEMS,
        is_unknown=lambda report: report.exit_code == EXIT_UNKNOWN or not check.succeeded,
    )

    async def work(cluster: Cluster) -> int:
        reports = reports_of(cluster)
        return await overview.show(lambda: anext(reports), **view)

    return run_connected(target, work)
