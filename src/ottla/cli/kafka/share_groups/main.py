"""`ottla share-groups`: list, describe, reset and delete share groups (kafka-share-groups.sh)."""

import sys
from typing import Final

from ottla.cli.group_tools.command import run_group_command
from ottla.cli.java.exceptions import ToolExit, format_stack_trace
from ottla.cli.java.joptsimple import OptionFailure, Options, Usage
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupType

_ABOUT: Final = "This tool helps to list, describe, delete and manage the offsets of share groups."
_ACTIONS: Final = ("list", "describe", "delete", "reset-offsets", "delete-offsets")
_AVAILABLE_IF: Final = {
    "members": ("describe",),
    "offsets": ("describe",),
    "state": ("describe", "list"),
    "verbose": ("describe",),
}
_SCOPES: Final = ("topic", "all-topics", "from-file")
_SCENARIOS: Final = ("to-offset", "to-datetime", "to-earliest", "to-latest", "to-current", "from-file")


def run(arguments: list[str]) -> int:
    usage = Usage(__file__, _AVAILABLE_IF)
    try:
        options = usage.parse(arguments)
        _check(usage, options, arguments)

        async def run_action(cluster: Cluster, timeout_ms: int) -> None:
            await _execute(cluster, usage, options, timeout_ms)

        run_group_command("share", usage, options, run_action)
    except ToolExit as ended:
        return ended.code
    except OptionFailure as failure:
        sys.stderr.write(f'Exception in thread "main" {format_stack_trace(failure)}')
        return 1
    return 0


async def _execute(cluster: Cluster, usage: Usage, options: Options, timeout_ms: int) -> None:
    if options.has("list"):
        from ottla.cli.group_tools.listing import print_groups

        await print_groups(cluster, GroupType.SHARE, options, timeout_ms)
    elif options.has("describe"):
        from ottla.cli.kafka.share_groups.describe import describe_groups

        await describe_groups(cluster, options, timeout_ms)
    elif options.has("delete"):
        from ottla.cli.kafka.share_groups.delete import delete_groups

        await delete_groups(cluster, options, timeout_ms)
    elif options.has("reset-offsets"):
        from ottla.cli.kafka.share_groups.reset import reset_offsets

        await reset_offsets(cluster, usage, options, timeout_ms)
    else:
        from ottla.cli.kafka.share_groups.delete import delete_offsets

        await delete_offsets(cluster, options, timeout_ms)


def _check(usage: Usage, options: Options, arguments: list[str]) -> None:
    usage.maybe_print_help_or_version(options, arguments, _ABOUT)
    usage.require(options, "bootstrap-server")

    if options.has("describe"):
        _check_describe(usage, options)
    if options.has("delete"):
        _check_delete(usage, options)
    if options.has("delete-offsets") and not (options.has("group") and options.has("topic")):
        usage.end("Option [delete-offsets] takes the following options: [group], [topic]")
    if options.has("reset-offsets"):
        _check_reset(usage, options)

    usage.exclude(options, "group", "all-groups", "list")
    usage.exclude(options, "topic", "list", "describe", "delete")
    if sum(options.has(action) for action in _ACTIONS) != 1:
        listed = ", ".join(f"--{action}" for action in _ACTIONS)
        usage.end(f"Command must include exactly one action: {listed}.")


def _check_describe(usage: Usage, options: Options) -> None:
    if not options.has("group") and not options.has("all-groups"):
        usage.end("Option [describe] takes one of these options: [all-groups], [group]")
    if sum(options.has(view) for view in ("members", "offsets", "state")) > 1:
        usage.end("Option [describe] takes at most one of these options: [members], [offsets], [state]")
    if options.text("state") is not None:
        usage.end("Option [describe] does not take a value for [state]")


def _check_delete(usage: Usage, options: Options) -> None:
    if not options.has("group") and not options.has("all-groups"):
        usage.end("Option [delete] takes the options [group] or [all-groups].")
    if options.has("group") and options.has("all-groups"):
        usage.end("Option [delete] takes either [group] or [all-groups], not both.")
    if options.has("topic") or options.has("all-topics"):
        usage.end("Option [delete] does not take the options [topic] or [all-topics].")


def _check_reset(usage: Usage, options: Options) -> None:
    if options.has("dry-run") and options.has("execute"):
        usage.end("Option [reset-offsets] only accepts one of [execute] and [dry-run]")
    if not options.has("dry-run") and not options.has("execute"):
        usage.end("Option [reset-offsets] takes the option: [execute] or [dry-run]")
    if not options.has("group"):
        usage.end("Option [reset-offsets] takes the option: [group]")

    for choices in (_SCOPES, _SCENARIOS):
        if not any(options.has(choice) for choice in choices):
            listed = ", ".join(f"[{choice}]" for choice in sorted(choices))
            usage.end(f"Option [reset-offsets] takes one of these options: {listed}")
        for choice in choices:
            usage.exclude(options, choice, *(other for other in choices if other != choice))
