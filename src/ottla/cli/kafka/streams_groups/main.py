"""`ottla streams-groups`: list, describe, reset and delete streams groups (kafka-streams-groups.sh)."""

import sys

from ottla.cli.group_tools.command import run_group_command
from ottla.cli.java.exceptions import ToolExit
from ottla.cli.java.joptsimple import OptionFailure, Options, Usage
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupType

_ACTIONS = ("list", "describe", "reset-offsets", "delete", "delete-offsets")
_AVAILABLE_IF = {
    "state": ("list", "describe"),
    "members": ("describe",),
    "offsets": ("describe",),
    "topology": ("describe",),
    "verbose": ("describe",),
}
_SCENARIOS = (
    "to-offset",
    "to-datetime",
    "by-duration",
    "to-earliest",
    "to-latest",
    "to-current",
    "shift-by",
    "from-file",
)
_SCOPES = "[all-groups], [group]"


def run(arguments: list[str]) -> int:
    usage = Usage(__file__, _AVAILABLE_IF)
    try:
        options = usage.parse(arguments)
        _check(usage, options, arguments)
        return _run_action(usage, options)
    except ToolExit as ended:
        return ended.code
    except OptionFailure as failure:
        sys.stderr.write(f"{failure}\n{usage.text}")
        return 1


def _run_action(usage: Usage, options: Options) -> int:
    async def run_action(cluster: Cluster, timeout_ms: int) -> int:
        return await _execute(cluster, usage, options, timeout_ms)

    code = run_group_command("streams", usage, options, run_action)
    return 1 if code is None else code


async def _execute(cluster: Cluster, usage: Usage, options: Options, timeout_ms: int) -> int:
    if options.has("list"):
        from ottla.cli.group_tools.listing import print_groups

        await print_groups(cluster, GroupType.STREAMS, options, timeout_ms)
    elif options.has("describe"):
        from ottla.cli.kafka.streams_groups.describe import describe_groups

        return await describe_groups(cluster, options, timeout_ms)
    elif options.has("delete"):
        from ottla.cli.kafka.streams_groups.delete import delete_groups

        await delete_groups(cluster, options, timeout_ms)
    elif options.has("reset-offsets"):
        from ottla.cli.kafka.streams_groups.reset import reset_offsets

        await reset_offsets(cluster, usage, options, timeout_ms)
    else:
        from ottla.cli.kafka.streams_groups.reset import delete_offsets

        await delete_offsets(cluster, options, timeout_ms)
    return 0


def _check(usage: Usage, options: Options, arguments: list[str]) -> None:
    about = "This tool helps to list, describe, delete and manage the offsets of streams groups."
    usage.maybe_print_help_or_version(options, arguments, about)
    usage.require(options, "bootstrap-server")

    if options.has("describe"):
        _check_describe(usage, options)
    if options.has("delete"):
        _check_scope(usage, options, "delete")
        if options.has("input-topic") or options.has("all-input-topics"):
            usage.end("Kafka Streams does not support topic-specific offset deletion from a streams group.")
    if options.has("delete-offsets"):
        _check_delete_offsets(usage, options)
    if options.has("reset-offsets"):
        _check_reset(usage, options)
    _check_internal_topics(usage, options)

    if not options.has("reset-offsets") and (options.has("dry-run") or options.has("execute")):
        usage.end("Only Option [reset-offsets] accepts [execute] or [dry-run]")
    usage.exclude(options, "list", "members", "offsets", "topology")
    usage.exclude(options, "group", "all-groups", "list")
    usage.exclude(options, "input-topic", "list", "describe", "delete")

    if sum(options.has(action) for action in _ACTIONS) != 1:
        usage.end(
            "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, or "
            "--delete-offsets."
        )


def _check_describe(usage: Usage, options: Options) -> None:
    _check_scope(usage, options, "describe")
    if sum(options.has(view) for view in ("members", "offsets", "state", "topology")) > 1:
        usage.end(
            "Option [describe] takes at most one of these options: [members], [offsets], [state], [topology]"
        )
    if options.text("state") is not None:
        usage.end("Option [describe] does not take a value for [state]")


def _check_delete_offsets(usage: Usage, options: Options) -> None:
    groups = options.texts("group")
    if not groups or not (options.has("input-topic") or options.has("all-input-topics")):
        usage.end(
            "Option [delete-offsets] takes the [group] and one of these options: [all-input-topics], "
            "[input-topic]"
        )
    if len(groups) > 1:
        found = ", ".join(groups)
        usage.end(f"Option [delete-offsets] supports only one [group] at a time, but found: [{found}]")


def _check_reset(usage: Usage, options: Options) -> None:
    if options.has("dry-run") and options.has("execute"):
        usage.end("Option [reset-offsets] only accepts one of [execute] and [dry-run]")
    if not options.has("dry-run") and not options.has("execute"):
        usage.end("Option [reset-offsets] takes the option: [execute] or [dry-run]")
    _check_scope(usage, options, "reset-offsets")
    for scenario in _SCENARIOS:
        usage.exclude(options, scenario, *(other for other in _SCENARIOS if other != scenario))


def _check_internal_topics(usage: Usage, options: Options) -> None:
    resets = options.has("reset-offsets")
    executes = options.has("execute")
    if options.has("delete-all-internal-topics"):
        if not resets and not options.has("delete"):
            usage.end(
                "Option [delete-all-internal-topics] takes one of these options: [delete], [reset-offsets]"
            )
        if resets and not executes:
            usage.end("Option [delete-all-internal-topics] takes [execute] when [reset-offsets] is used.")
    elif options.has("delete-internal-topic") and not (resets and executes):
        usage.end("Option [delete-internal-topic] takes [reset-offsets] when [execute] is used.")


def _check_scope(usage: Usage, options: Options, action: str) -> None:
    if not options.has("group") and not options.has("all-groups"):
        usage.end(f"Option [{action}] takes one of these options: {_SCOPES}")
