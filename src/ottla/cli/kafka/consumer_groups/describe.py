"""Implements `kafka-consumer-groups --describe`, choosing the report and noting each group's state."""

import sys

from ottla.cli.group_tools.command import print_error
from ottla.cli.java.exceptions import JavaException, execution_failure
from ottla.cli.java.joptsimple import Options
from ottla.cli.kafka.consumer_groups.listing import chosen_groups
from ottla.cli.kafka.consumer_groups.members_report import format_members_report
from ottla.cli.kafka.consumer_groups.offsets_report import offsets_report
from ottla.cli.kafka.consumer_groups.state_report import state_report
from ottla.client.administering.groups import fetch_group_description
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import DescribedGroup, GroupState, NotAConsumerGroup
from ottla.protocol.errors import ApiError

_REBALANCING = frozenset(
    {
        GroupState.PREPARING_REBALANCE,
        GroupState.COMPLETING_REBALANCE,
        GroupState.ASSIGNING,
        GroupState.RECONCILING,
    }
)


async def describe_groups(cluster: Cluster, options: Options, timeout_ms: int) -> None:
    """Describe the chosen groups. If any group can't be described, nothing is printed."""
    ids = sorted(await chosen_groups(cluster, options, timeout_ms))
    try:
        groups = [await fetch_group_description(cluster, id_, timeout_ms) for id_ in dict.fromkeys(ids)]
    except (ApiError, CallTimedOut, NotAConsumerGroup) as error:
        raise execution_failure(error) from error

    verbose = options.has("verbose")
    for group in groups:
        if options.has("members"):
            shown = _print_state_note(group, rows=len(group.members))
            text = format_members_report(group, verbose=verbose, widen=shown)
        elif options.has("state"):
            text = (
                await state_report(cluster, group, verbose=verbose)
                if _print_state_note(group, rows=1)
                else ""
            )
        else:
            rows, text = await offsets_report(cluster, group, timeout_ms, verbose=verbose)
            text = text if _print_state_note(group, rows=rows) else ""
        sys.stdout.write(text)
        sys.stdout.flush()


def _print_state_note(group: DescribedGroup, *, rows: int) -> bool:
    """Print a note if the group isn't stable, and return whether to print the group's report."""
    if group.state is GroupState.DEAD:
        print_error(f"Consumer group '{group.id}' does not exist.")
    elif group.state is GroupState.EMPTY:
        sys.stderr.write(f"\nConsumer group '{group.id}' has no active members.\n")
    elif group.state in _REBALANCING:
        sys.stderr.write(f"\nWarning: Consumer group '{group.id}' is rebalancing.\n")
    elif group.state is not GroupState.STABLE:
        raise JavaException(
            f"Expected a valid consumer group state, but found '{group.state.value}'.",
            "org.apache.kafka.common.KafkaException",
        )

    return group.state is not GroupState.DEAD and rows > 0
