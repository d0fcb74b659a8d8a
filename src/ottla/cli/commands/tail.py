"""`ottla tail`: show the newest records of a topic, decoded, and follow it."""

import asyncio
import os
import signal
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from types import SimpleNamespace
from typing import Any, Final

import click

from ottla.cli.toolkit.addresses import REGISTRY
from ottla.cli.toolkit.cluster_access import TargetCluster, cluster_options, run_connected
from ottla.cli.toolkit.name_completion import complete_topics
from ottla.cli.toolkit.output import EXIT_PROBLEMS, time_text
from ottla.cli.toolkit.record_schemas import record_schemas
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.runtime.ports import wall_ms
from ottla.overview.findings import NotFound
from ottla.overview.records.cursor import Cursor, ReadRefused
from ottla.overview.records.decoding import Content, Decoder, Shown
from ottla.overview.records.display import in_full, one_line, tokens
from ottla.overview.records.export import json_line
from ottla.overview.records.leaders import Leaders
from ottla.overview.records.opening import Selection, at_end, extend, open_cursor
from ottla.overview.records.reading import read_step
from ottla.overview.records.registered import REGISTRY_PROBLEMS
from ottla.overview.records.search import Search
from ottla.overview.records.times import parse_time
from ottla.overview.text import Text
from ottla.overview.topics import fetch_topics

_POLL_S: Final = 0.2
_EXIT_S: Final = 1
_STEP_RECORDS: Final = 2_000
_LINE_MAX = 100
_VALUE_MAX = 10_000
_HEADERS_MAX = 100
_WITHOUT_REGISTRY: Final = (
    "Name the right one with --registry URL, or print undecoded data with --registry none."
)
_COLOURS: Final = {"name": "cyan", "string": "green", "number": "yellow", "word": "yellow"}
_NUMBER: Final = click.IntRange(0)


def _time(text: str) -> int:
    try:
        return parse_time(text, wall_ms(), None)
    except ReadRefused as error:
        raise click.BadParameter(error.text) from None


@click.command()
@cluster_options("TOPIC", complete_topics)
@REGISTRY.option
@click.option("--json", is_flag=True, help="Print each whole record as one line of JSON.")
@click.option("--follow/--no-follow", default=True, help="Wait for new records.")
@click.option("-n", "--last", type=_NUMBER, metavar="COUNT", help="Start at the last COUNT matches (10).")
@click.option("--from-beginning", is_flag=True, help="Start at the oldest record.")
@click.option("--offset", type=_NUMBER, metavar="OFFSET", help="Start at this offset of each partition.")
@click.option("--since", type=_time, metavar="TIME", help="Start at this time.")
@click.option("--until", type=_time, metavar="TIME", help="Stop before this time. Implies --no-follow.")
@click.option("--grep", default="", help="Search in keys, values and headers.")
@click.option("--key", default="", help="Search in keys.")
@click.option("--value", default="", help="Search in values.")
@click.option("--header", default="", metavar="NAME[=TEXT]", help="Show only records with this header.")
@click.option("--partition", type=_NUMBER, metavar="NUMBER", help="Read only this partition.")
@click.option("--uncommitted", is_flag=True, help="Include records of aborted and open transactions.")
def command(target: TargetCluster, topic: str, from_beginning: bool, **given: Any) -> int:
    """Show the newest records of a topic, and then new records as they arrive, until Ctrl+C.

    It decodes JSON, Avro, Protobuf and HL7, and uses no registry with --registry none. It joins no group
    and creates no topic. A TIME is like 15m, 2h or 7d ago, or like '2026-03-01 14:30'. Searches ignore case.
    The exit code is 3 if records are left out, for example because a partition is offline.
    """
    if from_beginning + sum(given[start] is not None for start in ("last", "offset", "since")) > 1:
        raise click.UsageError("Give only one of --last, --from-beginning, --offset and --since.")
    options = SimpleNamespace(topic=topic, **given)
    if from_beginning:
        options.offset = 0
    decoder = Decoder(record_schemas(target))
    code_after_ctrl_c = 0 if options.follow else 130

    async def tail(cluster: Cluster) -> int:
        try:
            with _exiting_after_ctrl_c(code_after_ctrl_c):
                return await _Tail(cluster, decoder, options).run()
        except NotFound:
            await fetch_topics(cluster, topic)  # raises NotFound with suggestions
            raise

    try:
        return run_connected(target, tail)
    except ReadRefused as error:
        raise click.ClickException(error.text) from None
    except KeyboardInterrupt:
        return code_after_ctrl_c


@contextmanager
def _exiting_after_ctrl_c(code: int) -> Iterator[None]:
    """Exit soon after Ctrl+C, also if a full pipe or a frozen registry blocks the cancellation."""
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

    def __init__(self, cluster: Cluster, decoder: Decoder, options: SimpleNamespace) -> None:
        self._cluster = cluster
        self._decoder = decoder
        self._options = options
        self._search = Search(
            text=options.grep,
            key=options.key,
            value=options.value,
            header=options.header,
            since_ms=options.since,
            until_ms=options.until,
        )
        self._selection = Selection(
            is_backwards=options.offset is None and options.since is None,
            partition=options.partition,
            offset=options.offset,
            since_ms=options.since,
            is_committed_only=not options.uncommitted,
        )
        self._has_colours = sys.stdout.isatty()
        self._reported = set[str]()
        self._count = 0

    async def run(self) -> int:
        leaders = await Leaders.of(self._cluster, self._options.topic)
        cursor, notices = await open_cursor(leaders, self._selection)
        self._report(notices)
        if cursor.is_backwards:
            cursor = await self._before_last(leaders, cursor)
        await self._print_all(cursor)
        is_following = self._options.follow and self._options.until is None
        code = EXIT_PROBLEMS if self._reported else 0
        if not self._count:
            self._report([f"No records found.{' Waiting for new ones, until Ctrl+C.' * is_following}"])
        while is_following:
            await asyncio.sleep(_POLL_S)
            try:
                leaders = await Leaders.of(self._cluster, self._options.topic)
                self._report(await extend(leaders, cursor, self._selection))
                with suppress(
                    ReadRefused
                ):  # the topic was created again, so `extend` starts at its beginning
                    await self._print_all(cursor)
            except NotFound:
                self._report(["The topic was deleted. Waiting for a new one, until Ctrl+C."])
            except CallTimedOut:
                self._report([f"No broker responds at {self._cluster.address}. Trying again."])
        return code

    async def _before_last(self, leaders: Leaders, backwards: Cursor) -> Cursor:
        """Return a cursor over the last records.

        The records are read twice, so that they need not be kept in memory.
        """
        forwards = at_end(backwards)
        missing = 10 if self._options.last is None else self._options.last
        while missing and backwards.remaining:
            limit = min(missing, _STEP_RECORDS)
            step = await read_step(leaders, backwards, self._decoder, self._search, limit=limit)
            self._report(step.notices)
            missing -= len(step.records)
            for record in step.records:
                forwards.ranges[record.partition].low = record.offset
        return forwards

    async def _print_all(self, cursor: Cursor) -> None:
        while cursor.remaining:
            leaders = await Leaders.of(self._cluster, self._options.topic)  # a pager can block for hours
            step = await read_step(leaders, cursor, self._decoder, self._search, limit=_STEP_RECORDS)
            self._report(step.notices)
            self._count += len(step.records)
            for record in step.records:
                sys.stdout.buffer.write(self._encoded(record))
            sys.stdout.flush()

    def _encoded(self, record: Shown) -> bytes:
        """Return the output for a record. JSON is UTF-8 in any locale."""
        if self._options.json:
            for content in filter(None, (record.key, record.value)):
                if content.problem in REGISTRY_PROBLEMS:  # a program would take the Base64 for the value
                    raise click.ClickException(f"{content.problem} {_WITHOUT_REGISTRY}")
            return json_line(self._options.topic, record)
        text = _text(record) if self._has_colours else click.unstyle(_text(record))
        return text.encode(sys.stdout.encoding, "backslashreplace")

    def _report(self, notices: list[Text] | list[str]) -> None:
        """Print each notice once."""
        for notice in notices:
            if notice not in self._reported:
                self._reported.add(notice)
                print(notice, file=sys.stderr)


def _text(record: Shown) -> str:
    """Return a line about the record, and its headers and its value below."""
    time = time_text(record.timestamp_ms, with_ms=True)
    place = f"{time}  partition {record.partition}  offset {record.offset}"
    title = click.style(place, dim=True)
    if record.key is not None:
        title += f"  {click.style('key', dim=True)} {click.style(one_line(record.key, _LINE_MAX), bold=True)}"
    lines = [
        click.style(
            f"{one_line(Content('text', name), _LINE_MAX)}: "
            f"{'null' if content is None else one_line(content, _LINE_MAX)}",
            dim=True,
        )
        for name, content in record.headers[:_HEADERS_MAX]
    ]
    if len(record.headers) > _HEADERS_MAX:
        lines.append(click.style(f"(Cut. --json prints all {len(record.headers)} headers.)", "red"))
    lines += _value_lines(record.value)
    return "".join([title, "\n", *(f"  {line}\n" for block in lines for line in block.split("\n"))])


def _value_lines(value: Content | None) -> list[str]:
    if value is None:
        return [click.style("(no value: a tombstone)", dim=True)]
    text = one_line(value, _LINE_MAX)
    is_cut = False
    if not value.is_json or text.endswith("…"):
        text, is_cut = in_full(value, _VALUE_MAX)
    if value.is_json:
        text = "".join(click.style(part, _COLOURS[kind]) if kind else part for kind, part in tokens(text))
    notes = [value.problem] if value.problem else []
    cut = [f"Cut. --json prints all {len(value.data or b'')} bytes."] * is_cut
    return [
        text or click.style("(empty)", dim=True),
        *(click.style(f"({note})", "red") for note in [*notes, *cut]),
    ]
