"""`ottla tail`: search and follow the decoded records in one or more topics."""

import asyncio
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from types import SimpleNamespace
from typing import Any, Final, TypeVar

import click

from ottla.cli.targets.addresses import REGISTRY
from ottla.cli.targets.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.targets.name_completion import complete_topics
from ottla.cli.targets.permissions import explaining_denial
from ottla.cli.targets.record_schemas import record_schemas
from ottla.cli.terminal.options import filter_option
from ottla.cli.terminal.output import EXIT_PROBLEMS
from ottla.cli.terminal.record_output import Blocks, FieldTable, as_json, as_values
from ottla.cli.terminal.search_summary import SearchSummary, describe_skipped_topics
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.runtime.ports import wall_ms
from ottla.operations.missing_permission import describe_missing_permission
from ottla.overview.findings import NotFound
from ottla.overview.records.decoding.decoding import DisplayRecord
from ottla.overview.records.decoding.registered import Schemas
from ottla.overview.records.matching.fields import parse_paths
from ottla.overview.records.matching.search import Search, parse_condition
from ottla.overview.records.matching.words import Word
from ottla.overview.records.scanning.cursor import ReadRefused
from ottla.overview.records.scanning.opening import Selection, cursor_at_end
from ottla.overview.records.scanning.times import parse_time
from ottla.overview.records.timeline import Timeline
from ottla.overview.records.topic_patterns import (
    ALL_EXCLUDED,
    ResolvedTopics,
    parse_topic_patterns,
    resolve_topics,
)
from ottla.overview.records.uncommitted import mark_uncommitted
from ottla.overview.topics import fetch_topics
from ottla.protocol.authorization import Operation

_POLL_S: Final = 0.2
_EXIT_S: Final = 1
_STEP_RECORDS: Final = 2_000
_POLLS_PER_TOPIC_LIST: Final = 15
_NUMBER: Final = click.IntRange(0)
Parsed = TypeVar("Parsed")


def _parser(parse: Callable[[str], Parsed]) -> Callable[[str], Parsed]:
    """Adapt a parser so that click reports its errors as usage errors."""

    def convert(text: str) -> Parsed:
        try:
            return parse(text)
        except ReadRefused as error:
            raise click.BadParameter(error.text) from None

    return convert


_time: Final = _parser(lambda text: parse_time(text, wall_ms(), None))


@click.command()
@cluster_options("TOPICS", complete_topics)
@REGISTRY.option
@click.option("--json", is_flag=True, help="Print each whole record as one line of JSON.")
@filter_option(
    "--fields", type=_parser(parse_paths), metavar="PATH,...", help="Print these fields as columns."
)
@click.option("--values-only", is_flag=True, help="Print only values, or only --fields separated by tabs.")
@click.option("--follow/--no-follow", default=True, help="Wait for new records.")
@click.option("-n", "--last", type=_NUMBER, metavar="COUNT", help="Start at the last COUNT matches (10).")
@click.option("--from-beginning", is_flag=True, help="Start at the oldest record.")
@filter_option("--offset", type=_NUMBER, metavar="OFFSET", help="Start at this offset of each partition.")
@filter_option("--since", type=_time, metavar="TIME", help="Start at this time.")
@filter_option(
    "--until",
    type=_time,
    metavar="TIME",
    help="Show only records before this time. Timestamps can be out of order, so the search still reads to "
    "the end of the log. Implies --no-follow.",
)
@click.option(
    "--exclude",
    type=_parser(parse_topic_patterns),
    multiple=True,
    metavar="TOPICS",
    help="Skip these topics, such as 'vitals,wave*'.",
)
@filter_option(
    "--word",
    help="Find a whole word, such as an id, in keys, values and headers. It is case-sensitive. 44 also finds "
    "36.44, so use --where to match one field.",
)
@filter_option("--grep", default="", help="Find a substring in keys, values and headers, ignoring case.")
@filter_option("--key", help="Show only records with exactly this key.")
@click.option(
    "--where",
    type=_parser(parse_condition),
    multiple=True,
    metavar="PATH=VALUE",
    help="Show only records with exactly this field value. An HL7 field also matches by its first component. "
    "If repeated, all must match.",
)
@filter_option("--value", default="", help="Like --grep, but only in values.")
@filter_option("--header", default="", metavar="NAME[=TEXT]", help="Show only records with this header.")
@filter_option("--partition", type=_NUMBER, metavar="NUMBER", help="Read only this partition.")
@click.option("--uncommitted", is_flag=True, help="Include records of aborted and open transactions.")
def command(target: TargetCluster, topics: str, from_beginning: bool, **flags: Any) -> int:
    """Show or search the records of one or more topics, and follow them until Ctrl+C.

    TOPICS is a comma-separated list of names and patterns, such as admissions,'lab-*'. Records are merged by
    timestamp. Patterns skip internal topics.

    JSON, Avro, Protobuf and HL7 are decoded. HL7 that is stored as JSON is shown as segments, and
    --values-only prints the JSON. A PATH names a field, such as patient.id or PID-3.1. A TIME is a duration
    such as 15m or '2h ago', or a date such as '2026-03-01 14:30'.

    The command doesn't join a group or create topics. It exits with 3 if some records could not be searched,
    for example because a partition is offline.
    """
    if flags["json"] and (flags["fields"] or flags["values_only"]):
        raise click.UsageError(
            "--json prints whole records, so it can't be used with --fields or --values-only."
        )
    if from_beginning + sum(flags[start] is not None for start in ("last", "offset", "since")) > 1:
        raise click.UsageError("Specify only one of --last, --from-beginning, --offset and --since.")
    if flags["word"] is not None and not flags["word"].strip():
        raise click.UsageError("--word is empty. Pass the id to search for, such as --word P-42.")

    options = SimpleNamespace(topics=_parser(parse_topic_patterns)(topics), **flags)
    if from_beginning:
        options.offset = 0
    schemas = record_schemas(target)
    code_after_ctrl_c = 0 if options.follow else 130

    async def tail(cluster: Cluster) -> int:
        try:
            with _exiting_after_ctrl_c(code_after_ctrl_c):
                return await _Tail(cluster, schemas, options).run()
        except NotFound:
            await fetch_topics(cluster, topics)  # raises NotFound with suggestions
            raise

    try:
        with explaining_denial(target, options.topics[0], Operation.READ):
            return run_connected(target, tail)
    except ReadRefused as error:
        raise click.ClickException(error.text) from None
    except KeyboardInterrupt:
        return code_after_ctrl_c


@contextmanager
def _exiting_after_ctrl_c(code: int) -> Iterator[None]:
    """Exit shortly after Ctrl+C, even if a full pipe or a hung registry blocks cancellation."""
    cancel = signal.getsignal(signal.SIGINT)
    if not callable(cancel) or threading.current_thread() is not threading.main_thread():
        yield
        return

    def on_signal(number: int, _: object) -> None:
        timer = threading.Timer(_EXIT_S, os._exit, [code])
        timer.daemon = True
        timer.start()
        cancel(number, None)

    signal.signal(signal.SIGINT, on_signal)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, cancel)


class _Tail:
    """Prints records to standard output, and everything else to standard error."""

    def __init__(self, cluster: Cluster, schemas: Schemas, options: SimpleNamespace) -> None:
        self._cluster = cluster
        self._options = options
        self._search = Search(
            text=options.grep,
            key=options.key,
            value=options.value,
            header=options.header,
            since_ms=options.since,
            until_ms=options.until,
            where=options.where,
            columns=options.fields or (),
            word=options.word or "",
        )
        self._selection = Selection(
            is_backwards=options.offset is None and options.since is None,
            partition=options.partition,
            offset=options.offset,
            since_ms=options.since,
            is_committed_only=not options.uncommitted,
        )
        is_single_topic = len(options.topics) == 1 and "*" not in options.topics[0]
        self._timeline = Timeline(cluster, self._search, schemas, is_single_topic=is_single_topic)
        self._format = _output_format(options, shows_topic=not is_single_topic)
        self._is_following = options.follow and options.until is None
        self._reported = set[str]()
        self._has_gaps = False
        self._summary = SearchSummary(self._search)

    async def run(self) -> int:
        timeline = self._timeline
        topics = await self._resolve_topics()
        if topics.is_all_excluded:
            raise click.UsageError(f"{ALL_EXCLUDED} Remove a name or a pattern from --exclude.")
        await timeline.open(topics.names, self._selection)
        self._report_gaps(timeline.pop_notices())

        if self._selection.is_backwards:
            await self._seek_to_last_matches()
            await self._print_remaining()
        else:
            if self._options.offset != 0:
                self._summary.record_start(timeline)
            await self._print_remaining()
            self._summary.record_end(timeline)
        self._report(self._hints())

        while self._is_following:
            try:
                await self._follow()
            except NotFound:
                self._report(["The topic was deleted. Waiting for it to be recreated. Press Ctrl+C to stop."])
            except CallTimedOut:
                self._report([f"No broker is responding at {self._cluster.address}. Retrying."])
        return EXIT_PROBLEMS if self._has_gaps else 0

    async def _resolve_topics(self) -> ResolvedTopics:
        exclusions = [pattern for patterns in self._options.exclude for pattern in patterns]
        topics = await resolve_topics(self._cluster, self._options.topics, exclusions)
        self._report_gaps(topics.notices)
        if topics.internal:
            self._report([describe_skipped_topics(topics.internal)])
        if topics.excluded:
            self._report([topics.excluded_hint])
        return topics

    async def _follow(self) -> None:
        """Print new records for a few seconds, then return so that patterns can be matched again."""
        topics = await self._resolve_topics()
        for _ in range(_POLLS_PER_TOPIC_LIST):
            await asyncio.sleep(_POLL_S)
            await self._timeline.extend(topics.names, self._selection)
            self._report_gaps(self._timeline.pop_notices())
            with suppress(ReadRefused):  # the topic was recreated, so `extend` will start from its beginning
                await self._print_remaining()

    async def _seek_to_last_matches(self) -> None:
        """Scan backwards to find where the last matches begin.

        The matches are read again later, rather than kept in memory.
        """
        timeline = self._timeline
        forwards = {topic: cursor_at_end(cursor) for topic, cursor in timeline.cursors.items()}
        missing = 10 if self._options.last is None else self._options.last
        total = timeline.remaining
        while missing and timeline.remaining:
            records = await self._step(min(missing, _STEP_RECORDS), total)
            missing -= len(records)
            for record in records:
                forwards[record.topic].ranges[record.partition].low = record.offset

        self._summary.record_end(timeline)
        timeline.seek(forwards)

    async def _print_remaining(self) -> None:
        total = self._timeline.remaining
        while self._timeline.remaining:
            records = await self._step(_STEP_RECORDS, total)
            if self._options.uncommitted and not self._options.values_only:
                records = await self._marked(records)
            self._summary.matches += len(records)
            sys.stdout.buffer.writelines(self._format(records))
            sys.stdout.flush()

    async def _step(self, limit: int, total: int) -> list[DisplayRecord]:
        with _progress_line(total - self._timeline.remaining, total):
            records = await self._timeline.step(limit)
        self._report_gaps(self._timeline.pop_notices())
        return records

    async def _marked(self, records: list[DisplayRecord]) -> list[DisplayRecord]:
        try:
            return await mark_uncommitted(self._cluster, records)
        except (ReadRefused, NotFound, CallTimedOut):  # print the records anyway, as they won't be read again
            self._report_gaps(["A partition became unavailable, so some aborted records may have no label."])
            return records

    def _hints(self) -> Iterator[str]:
        if self._search.has_filters:
            yield from self._summary.totals(has_gaps=self._has_gaps)
        yield from self._summary.describe_missing_fields(self._timeline)
        if not self._summary.matches:
            yield f"No records found.{' Waiting for new ones, until Ctrl+C.' * self._is_following}"
            if self._search.key is not None:
                yield "--key matches the whole key, including case. To search for a substring, use --grep."
            if self._search.word:
                yield "--word matches whole words, including case. To search for a substring, use --grep."
        elif self._search.word:
            yield "--word matches in any field. To match only one field, use --where PATH=VALUE."

    def _report_gaps(self, notices: Sequence[str]) -> None:
        self._has_gaps |= bool(notices)
        self._report(notices)
        for topic in sorted(self._timeline.denied_topics) if notices else ():
            self._report(
                [describe_missing_permission(self._cluster, Operation.READ, topic, subject="This command")]
            )

    def _report(self, notices: Iterable[str]) -> None:
        """Print each notice once."""
        for notice in notices:
            if notice not in self._reported:
                self._reported.add(notice)
                print(notice, file=sys.stderr)


def _output_format(
    options: SimpleNamespace, *, shows_topic: bool
) -> Callable[[Sequence[DisplayRecord]], Iterator[bytes]]:
    if options.json:
        return as_json
    if options.values_only:
        return partial(as_values, paths=options.fields or ())
    if options.fields:
        return FieldTable(options.fields, shows_topic=shows_topic).lines
    word = Word(options.word) if options.word else None
    return Blocks(shows_topic=shows_topic, word=word, substring=options.grep or options.value).lines


@contextmanager
def _progress_line(done: int, total: int) -> Iterator[None]:
    """Show a progress line on a terminal, and erase it afterwards so that it never mixes with records."""
    if not (done > 0 and sys.stderr.isatty()):
        yield
        return

    line = f"Searched {done:,} of about {total:,} records. Press Ctrl+C to stop."
    click.echo(f"{line}\r", err=True, nl=False)
    try:
        yield
    finally:
        click.echo(f"\r{' ' * len(line)}\r", err=True, nl=False)
