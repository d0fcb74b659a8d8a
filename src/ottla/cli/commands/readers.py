"""`ottla readers`: find and skip a poison pill, or reprocess records."""

import json
import re
import sys
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

import click

from ottla.cli.toolkit.audit import audit_option, audit_request
from ottla.cli.toolkit.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.toolkit.default_group import DefaultGroup
from ottla.cli.toolkit.options import combined, confirm, json_option, yes_option
from ottla.cli.toolkit.output import EXIT_PROBLEMS, Screen, printable, table
from ottla.cli.toolkit.overview import Overview, view_options
from ottla.cli.toolkit.waits import wait_json, wait_lines
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.health import NO_OFFSET, position_text
from ottla.client.dead_letters.reader_entries import SkipRequest, WaitReport
from ottla.client.runtime.ports import wall_ms
from ottla.overview import reader_requests
from ottla.overview.reader_requests import OffsetSelection, TimeSelection, parse_offsets, resend_outcome
from ottla.overview.readers import NEEDS_DEAD_LETTERS, Readers, ResendStatus, unread_text
from ottla.overview.records.cursor import ReadRefused
from ottla.overview.records.times import parse_time
from ottla.protocol.ids import TopicPartition

_request_options: Final = combined(
    click.option(
        "--timeout",
        "timeout_s",
        type=click.FloatRange(0),
        default=30,
        metavar="SECONDS",
        help="How long to wait until the reader has acted. Default: 30.",
    ),
    audit_option,
    yes_option,
    json_option,
)


class _Listing(NamedTuple):
    topics: dict[str, str]
    """The dead-letter topic of each reader."""
    waits: list[WaitReport]
    skips: list[SkipRequest]
    resends: list[ResendStatus]
    unread: dict[str, str]


@click.command()
@cluster_options("[READER]")
@view_options
def show(target: TargetCluster, reader: str | None = None, **view: Any) -> int:
    """Show where all readers or one wait, and the records that are sent again to them."""

    async def work(cluster: Cluster) -> int:
        readers = Readers(cluster)

        async def fetch() -> _Listing:
            await readers.refresh()
            names = readers.names() if reader is None else [reader]
            topics = {name: readers.states_of(name).dead_letter_topic for name in names}
            skips = [request for name in names for request in readers.skips(name)]
            return _Listing(topics, readers.waits(reader), skips, readers.resends(reader), readers.unread)

        overview = Overview[_Listing](
            lambda listing: _screen(listing, target),
            _as_json,
            lambda listing: bool(listing.waits or (listing.unread and reader is None)),
        )
        return await overview.show(fetch, **view)

    return run_connected(target, work)


@click.command()
@cluster_options("READER", is_change=True)
@click.option("--at", required=True, metavar="POSITION", help="The record, such as orders-0@17.")
@_request_options
def skip(
    target: TargetCluster,
    reader: str,
    *,
    at: str,
    timeout_s: float,
    audit_topic: str | None,
    yes: bool,
    as_json: bool,
) -> int:
    """Make a record that holds up or crashes READER a dead letter, so that READER goes on."""
    if (parts := re.fullmatch(r"(.+)-(\d{1,9})(?:@(\d{1,18}))?", at)) is None:
        raise click.UsageError(
            "--at must be TOPIC-PARTITION@OFFSET, such as orders-0@17, or a step such as sums-0."
        )
    partition = TopicPartition(parts[1], int(parts[2]))

    async def work(cluster: Cluster) -> int:
        readers = Readers(cluster)
        request = await reader_requests.plan_skip(readers, reader, partition, int(parts[3] or NO_OFFSET))
        _ask(f"Skip {at} for {reader}?", reader_requests.SKIP_WARNING, is_agreed=yes)
        await audit_request(readers, reader, audit_topic, "reader.skip", {"origin": at})
        topic, letter, text = await reader_requests.skip(readers, request, timeout_s)
        result = {"skipped": letter is not None, "deadLetterTopic": topic, "id": letter and str(letter)}
        print(json.dumps(result, indent=2) if as_json else printable(text))
        return 0 if letter else EXIT_PROBLEMS

    return run_connected(target, work)


@click.command("send-again")
@cluster_options("READER", is_change=True)
@click.option("--topic", required=True, metavar="TOPIC", help="A topic that READER reads.")
@click.option("--partition", type=click.IntRange(0), metavar="N", help="Only this partition.")
@click.option("--offsets", metavar="RANGE", help="One offset of --partition, or a range such as 17-20.")
@click.option("--since", metavar="TIME", help="From this time on, such as '2026-03-01 14:30' or 2h.")
@click.option("--until", metavar="TIME", help="Only before this time. Default: up to the newest record.")
@_request_options
def send_again(
    target: TargetCluster,
    reader: str,
    *,
    topic: str,
    timeout_s: float,
    audit_topic: str | None,
    yes: bool,
    as_json: bool,
    **range_: Any,
) -> int:
    """Give records of a topic to READER again, and to no other reader."""
    selection = _selection(**range_)

    async def work(cluster: Cluster) -> int:
        readers = Readers(cluster)
        plan = await reader_requests.plan_resend(readers, reader, topic, selection)
        ranges = ", ".join(f"{request.partition}@{request.offsets}" for request in plan.requests)
        _ask(f"Send {ranges} again to {reader}?", plan.warning, is_agreed=yes)
        offsets = [f"{request.partition.partition}@{request.offsets}" for request in plan.requests]
        await audit_request(
            readers, reader, audit_topic, "reader.send-again", {"topic": topic, "ranges": offsets}
        )
        statuses = await reader_requests.send_again(readers, plan, timeout_s)
        if as_json:
            print(json.dumps(list(map(_resend_json, statuses)), indent=2))
        else:
            print(printable(f"Requested: {ranges}. {resend_outcome(statuses)}"))
        return 0 if all(status.state == "done" for status in statuses) else EXIT_PROBLEMS

    return run_connected(target, work)


@click.command()
@cluster_options("READER", is_change=True)
@audit_option
@json_option
def cancel(target: TargetCluster, reader: str, *, audit_topic: str | None, as_json: bool) -> int:
    """Withdraw the open skips of READER, and stop sending records again. A call under way still ends."""

    async def work(cluster: Cluster) -> int:
        readers = Readers(cluster)
        await readers.refresh()
        await audit_request(readers, reader, audit_topic, "reader.cancel", {})
        return await reader_requests.cancel_requests(readers, reader)

    count = run_connected(target, work)
    print(json.dumps({"cancelled": count}) if as_json else f"Requests cancelled: {count}.")
    return 0


def _ask(question: str, warning: str, *, is_agreed: bool) -> None:
    print(warning, file=sys.stderr)
    if not is_agreed:
        confirm(printable(question))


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


def _screen(listing: _Listing, target: TargetCluster) -> Screen:
    waiting = {report.reader for report in listing.waits}
    rows = [(name, topic, "yes" if name in waiting else "no") for name, topic in listing.topics.items()]
    screen: Screen = [table(("READER", "DEAD-LETTER TOPIC", "REPORTS A WAIT"), rows)]
    if not rows:
        screen = [f"No reader takes requests. {NEEDS_DEAD_LETTERS}"]
    screen += wait_lines(listing.waits, target)
    if skips := [
        (request.reader, position_text(request.partition, request.offset)) for request in listing.skips
    ]:
        screen += ["", table(("READER", "SKIPS UNTIL IT IS COMMITTED"), skips)]
    if listing.resends:
        resends = [
            (request.reader, f"{request.partition}@{request.offsets}", state, finished, obstacle or "")
            for request, state, finished, obstacle in listing.resends
        ]
        screen += ["", table(("READER", "SENT AGAIN", "STATE", "FINISHED", "REASON"), resends)]
    return [*screen, *(unread_text(topic, reason) for topic, reason in listing.unread.items())]


def _as_json(listing: _Listing) -> Any:
    readers = {
        name: {
            "deadLetterTopic": topic,
            "waits": [wait_json(report) for report in listing.waits if report.reader == name],
            "skips": [
                {
                    "topic": request.partition.topic,
                    "partition": request.partition.partition,
                    "offset": request.offset,
                }
                for request in listing.skips
                if request.reader == name
            ],
            "sentAgain": [
                _resend_json(status) for status in listing.resends if status.request.reader == name
            ],
        }
        for name, topic in listing.topics.items()
    }
    return {"readers": readers, "unread": listing.unread}


def _resend_json(status: ResendStatus) -> dict[str, Any]:
    request = status.request
    return {
        "topic": request.partition.topic,
        "partition": request.partition.partition,
        "firstOffset": request.start,
        "lastOffset": request.end - 1,
        "requestedAtMs": request.at_ms,
        "state": status.state,
        "finished": status.finished,
        "obstacle": status.obstacle,
    }


command = DefaultGroup(
    commands=[show, skip, send_again, cancel],
    help="Show where consumers, share groups, Streams applications and sinks wait. Skip a poison pill, or "
    "reprocess records in one reader. READER is group:NAME, share-group:NAME, streams:NAME or sink:NAME. "
    "The exit code is 3 if a reader waits, or has not finished a request in time.",
)
