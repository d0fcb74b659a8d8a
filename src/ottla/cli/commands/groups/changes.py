"""The subcommands of `ottla groups` that change a group."""

from collections.abc import Mapping
from functools import partial
from typing import Final

import click

from ottla.cli.targets.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.targets.name_completion import complete_groups, complete_topics
from ottla.cli.terminal.options import filter_option
from ottla.cli.terminal.output import EXIT_PROBLEMS, Screen, format_local_time, format_number, table
from ottla.cli.workflows.confirmation import Confirmation, change_options
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import delete_group
from ottla.client.runtime.ports import wall_ms
from ottla.overview import offset_resets
from ottla.overview.abandoned_groups import delete_abandoned_groups, find_abandoned_groups
from ottla.overview.groups import fetch_groups
from ottla.overview.offset_resets import Plan, ResetTarget
from ottla.overview.phrases import join_truncated
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.records.scanning.times import parse_time
from ottla.overview.topics import fetch_topics

_NAMED_GROUPS_MAX: Final = 20
group_options = cluster_options("GROUP", complete_groups, is_change=True)


@click.command("reset-offsets")
@group_options
@click.option(
    "--to",
    metavar="start|end|TIME",
    help="TIME can be relative (2h ago) or a local time ('2026-03-01 14:30').",
)
@click.option("--to-offset", type=click.IntRange(0), metavar="OFFSET", help="Resume from this offset.")
@click.option("--shift-by", type=int, metavar="COUNT", help="Skip this many records, or rewind if negative.")
@filter_option("--topic", shell_complete=complete_topics, metavar="TOPIC", help="Limit to this topic.")
@filter_option("--partition", type=click.IntRange(0), metavar="NUMBER", help="Limit to this partition.")
@change_options
def reset_offsets(
    target: TargetCluster,
    name: str,
    *,
    to: str | None,
    to_offset: int | None,
    shift_by: int | None,
    topic: str | None,
    partition: int | None,
    **options: bool,
) -> int:
    """Rewind a stopped group or skip it ahead (seek).

    With --topic, you can also set the initial offsets for a new consumer group. The exit code is 3 if a
    partition is skipped, for example because it is offline.
    """
    position = _position(to, to_offset, shift_by)

    async def work(cluster: Cluster) -> int:
        if topic is not None:
            await fetch_topics(cluster, topic)  # raises NotFound with suggestions
        state = await fetch_groups(cluster, name, missing_ok=topic is not None)
        [group] = state.groups
        offset_resets.check_is_stopped(group)
        plan = await offset_resets.plan_reset(
            cluster, state.brokers, group, target=position, topic=topic, partition=partition
        )

        await Confirmation(target, **options).carry_out(
            partial(offset_resets.apply_reset, cluster, name, plan.moves),
            effect=_plan_screen(plan),
            fields={"group": name, **_plan_json(plan)},
            done=f"Reset the offsets of group {name}.",
        )
        return EXIT_PROBLEMS if plan.left_out else 0

    return run_connected(target, work)


@click.command()
@cluster_options("GROUP", complete_groups, is_change=True, instead_flag="abandoned")
@click.option(
    "--abandoned", is_flag=True, help="Instead of GROUP, delete all groups that have been unused for a week."
)
@change_options
def delete(target: TargetCluster, name: str = "", *, abandoned: bool, **options: bool) -> int:
    """Delete a stopped group and its offsets.

    --abandoned keeps the groups of connectors and Streams applications. The exit code is 3 if it can't delete
    a group that it listed.
    """
    if abandoned:
        return run_connected(target, partial(delete_abandoned, Confirmation(target, **options)))

    async def work(cluster: Cluster) -> None:
        [group] = (await fetch_groups(cluster, name)).groups
        offset_resets.check_is_stopped(group)
        await Confirmation(target, **options).carry_out(
            partial(cluster.call, delete_group(name)),
            effect=[
                f"This deletes the offsets of group {name} in "
                f"{join_truncated(group.topics) or 'all topics'}.",
                f"Its lag is {format_number(group.lag)}. New members will start according to "
                "auto.offset.reset.",
            ],
            fields={"group": name, "topics": group.topics, "lag": group.lag},
            done=f"Deleted group {name}.",
        )

    run_connected(target, work)
    return 0


async def delete_abandoned(confirmation: Confirmation, cluster: Cluster) -> int:
    found = await find_abandoned_groups(cluster)
    names = sorted(found.deletable)
    failures: dict[str, str] = {}

    async def make() -> None:
        failures.update(await delete_abandoned_groups(cluster, names))

    effect: Screen = [f"Groups that have had no members and no commits for a week: {len(names)}."]
    if names:
        effect += [
            f"This deletes them and their offsets: {join_truncated(names, most=_NAMED_GROUPS_MAX)}.",
            "If one of them is used again, it starts according to auto.offset.reset. --json lists all names.",
            "Check for a sink that overrides its group.id, because such a group looks like any other.",
        ]
    if found.kept:
        effect.append(
            "Not included, because they may belong to a connector or a Streams application: "
            f"{join_truncated(found.kept, most=_NAMED_GROUPS_MAX)}."
        )

    await confirmation.carry_out(
        make,
        effect=effect,
        fields={"groups": names, "kept": found.kept, "failed": failures},
        done=lambda: _deleted_text(len(names), failures),
        is_risky=bool(names),
    )
    return EXIT_PROBLEMS if failures else 0


def _deleted_text(count: int, failures: Mapping[str, str]) -> str:
    text = f"Groups deleted: {count - len(failures)}."
    if failures:
        name, reason = next(iter(failures.items()))
        text += f" Not deleted: {join_truncated(failures)}. {name}: {reason}"
    return text


def _position(to: str | None, offset: int | None, shift: int | None) -> ResetTarget:
    match to, offset, shift:
        case "start" | "earliest", None, None:
            return ResetTarget("earliest")
        case "end" | "latest", None, None:
            return ResetTarget("latest")
        case str(time), None, None:
            try:
                return ResetTarget("time", parse_time(time, wall_ms(), None))
            except ReadRefused as error:
                raise click.UsageError(str(error)) from None
        case None, int(number), None:
            return ResetTarget("offset", number)
        case None, None, int(number):
            return ResetTarget("shift", number)
    raise click.UsageError("Specify one of --to, --to-offset and --shift-by.")


def _plan_screen(plan: Plan) -> Screen:
    rows = [
        (
            name,
            format_number(before),
            after,
            plan.ends[name] - after,
            format_local_time(plan.times_ms.get(name)),
        )
        for name, before, after in plan.moves
    ]
    return [
        table(("PARTITION", "OFFSET NOW", "NEW OFFSET", "NEW LAG", "FIRST RECORD"), rows),
        f"Records to read again: {plan.repeated}. Records to skip: {plan.skipped}.",
        *(f"! {warning}" for warning in plan.warnings),
    ]


def _plan_json(plan: Plan) -> dict[str, object]:
    offsets = [
        {**name._asdict(), "before": before, "after": after, "firstRecordMs": plan.times_ms.get(name)}
        for name, before, after in plan.moves
    ]
    return {
        "offsets": offsets,
        "reprocessed": plan.repeated,
        "skipped": plan.skipped,
        "warnings": plan.warnings,
    }
