"""The subcommands of `ottla groups` that ask a consumer to skip or reprocess records."""

import json
import re
import sys
from collections.abc import Sequence
from typing import Any, Final

import click

from ottla.cli.commands.groups.changes import group_options
from ottla.cli.targets.cluster_access import TargetCluster, run_connected
from ottla.cli.terminal.options import combined, confirm, filter_option, json_option, yes_option
from ottla.cli.terminal.output import EXIT_PROBLEMS, escape_control_chars
from ottla.cli.workflows.audit import audit_option, audit_request
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.health import NO_OFFSET
from ottla.client.runtime.ports import wall_ms
from ottla.overview import reader_requests
from ottla.overview.reader_requests import (
    OffsetSelection,
    TimeSelection,
    describe_resend_outcome,
    parse_offsets,
)
from ottla.overview.readers import Readers, ResendStatus
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.records.scanning.times import parse_time
from ottla.protocol.ids import TopicPartition

_GROUP_HELP: Final = (
    "GROUP is a group id, or sink:NAME for a sink. It must have a dead-letter topic, but doesn't have to "
    "be running."
)
_request_options: Final = combined(
    click.option(
        "--timeout",
        "timeout_s",
        type=click.FloatRange(0),
        default=30,
        metavar="SECONDS",
        help="How long to wait for the consumer. The exit code is 3 if it has not finished by then.",
    ),
    audit_option,
    yes_option,
    json_option,
)


@click.command(epilog=_GROUP_HELP)
@group_options
@filter_option("--at", required=True, metavar="POSITION", help="The record to skip, such as orders-0@17.")
@_request_options
def skip(
    target: TargetCluster,
    name: str,
    *,
    at: str,
    timeout_s: float,
    audit_topic: str | None,
    yes: bool,
    as_json: bool,
) -> int:
    """Dead-letter a poison pill so that GROUP can continue."""
    if (parts := re.fullmatch(r"(.+)-(\d{1,9})(?:@(\d{1,18}))?", at)) is None:
        raise click.UsageError(
            "--at must be TOPIC-PARTITION@OFFSET, such as orders-0@17, or a step such as sums-0."
        )
    partition = TopicPartition(parts[1], int(parts[2]))

    async def work(cluster: Cluster) -> int:
        readers = Readers(cluster)
        await readers.refresh()
        reader = readers.resolve(name)
        request = await reader_requests.plan_skip(readers, reader, partition, int(parts[3] or NO_OFFSET))
        _ask(f"Skip {at} for {reader}?", reader_requests.SKIP_WARNING, is_agreed=yes)
        await audit_request(readers, reader, audit_topic, "consumer.skip", {"origin": at})

        topic, letter, text = await reader_requests.skip(readers, request, timeout_s)
        result = {"skipped": letter is not None, "deadLetterTopic": topic, "id": letter and str(letter)}
        print(json.dumps(result, indent=2) if as_json else escape_control_chars(text))
        return 0 if letter else EXIT_PROBLEMS

    return run_connected(target, work)


@click.command(epilog=_GROUP_HELP)
@group_options
@filter_option("--topic", required=True, metavar="TOPIC", help="A topic that GROUP reads.")
@filter_option("--partition", type=click.IntRange(0), metavar="N", help="Limit to this partition.")
@filter_option("--offsets", metavar="RANGE", help="An offset in --partition, or a range such as 17-20.")
@filter_option("--since", metavar="TIME", help="Start at this time, such as '2026-03-01 14:30' or 2h.")
@filter_option("--until", metavar="TIME", help="Stop before this time. Default: up to the newest record.")
@_request_options
def reprocess(
    target: TargetCluster,
    name: str,
    *,
    topic: str,
    timeout_s: float,
    audit_topic: str | None,
    yes: bool,
    as_json: bool,
    **range_: Any,
) -> int:
    """Redeliver records to GROUP without affecting other groups."""
    selection = _selection(**range_)

    async def work(cluster: Cluster) -> int:
        readers = Readers(cluster)
        await readers.refresh()
        reader = readers.resolve(name)
        plan = await reader_requests.plan_resend(readers, reader, topic, selection)
        ranges = ", ".join(f"{request.partition}@{request.offsets}" for request in plan.requests)
        _ask(f"Send {ranges} again to {reader}?", plan.warning, is_agreed=yes)

        offsets = [f"{request.partition.partition}@{request.offsets}" for request in plan.requests]
        await audit_request(
            readers, reader, audit_topic, "consumer.reprocess", {"topic": topic, "ranges": offsets}
        )

        statuses = await reader_requests.execute_resend(readers, plan, timeout_s)
        if as_json:
            print(json.dumps(list(map(resend_json, statuses)), indent=2))
        else:
            print(escape_control_chars(f"Requested: {ranges}. {describe_resend_outcome(statuses)}"))
        return 0 if all(status.state == "done" for status in statuses) else EXIT_PROBLEMS

    return run_connected(target, work)


@click.command(epilog=_GROUP_HELP)
@group_options
@audit_option
@json_option
def cancel(target: TargetCluster, name: str, *, audit_topic: str | None, as_json: bool) -> int:
    """Cancel pending skip and reprocess requests. Calls in progress still finish."""

    async def work(cluster: Cluster) -> int:
        readers = Readers(cluster)
        await readers.refresh()
        reader = readers.resolve(name)
        await audit_request(readers, reader, audit_topic, "consumer.cancel", {})
        return await reader_requests.cancel_requests(readers, reader)

    count = run_connected(target, work)
    print(json.dumps({"cancelled": count}) if as_json else f"Requests cancelled: {count}.")
    return 0


def _ask(question: str, warning: str, *, is_agreed: bool) -> None:
    print(warning, file=sys.stderr)
    if not is_agreed:
        confirm(escape_control_chars(question))


def _selection(
    partition: int | None, offsets: str | None, since: str | None, until: str | None
) -> Sequence[OffsetSelection] | TimeSelection:
    try:
        if offsets is not None and partition is not None and since is None and until is None:
            return [parse_offsets(partition, offsets)]
        if offsets is None and since is not None:
            until_ms = None if until is None else parse_time(until, wall_ms(), None)
            return TimeSelection(parse_time(since, wall_ms(), None), until_ms, partition)
    except ReadRefused as error:
        raise click.UsageError(str(error)) from None
    raise click.UsageError("Choose the records either with --partition and --offsets, or with --since.")


def resend_json(status: ResendStatus) -> dict[str, Any]:
    request = status.request
    return {
        "topic": request.partition.topic,
        "partition": request.partition.partition,
        "firstOffset": request.start,
        "lastOffset": request.end - 1,
        "requestedAtMs": request.at_ms,
        "state": status.state,
        "finished": status.finished,
        "blocker": status.obstacle,
    }
