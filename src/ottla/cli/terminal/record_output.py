"""The output formats for `tail`. Each converts a batch of records into bytes for standard output."""

import re
import sys
from collections.abc import Callable, Iterator, Sequence
from typing import Final

import click

from ottla.cli.terminal.output import format_local_time
from ottla.overview.records.decoding.decoding import Content, DisplayRecord
from ottla.overview.records.decoding.display import format_full, format_preview, revealed_key, tokens, visible
from ottla.overview.records.decoding.registered import REGISTRY_PROBLEMS
from ottla.overview.records.export import format_json_line
from ottla.overview.records.matching.fields import Fields
from ottla.overview.records.matching.parsed_values import as_segments
from ottla.overview.records.matching.words import Word

_LINE_MAX: Final = 100
_VALUE_MAX: Final = 10_000
_AROUND_MATCH: Final = 40
_HEADERS_MAX: Final = 100
_WITHOUT_REGISTRY: Final = (
    "Pass the correct URL with --registry, or print undecoded data with --registry none."
)
_COLOURS: Final = {"name": "cyan", "string": "green", "number": "yellow", "word": "yellow"}
_TRANSACTION_LABELS: Final = {None: "", "aborted": "  (aborted)", "open": "  (waiting on a transaction)"}
_TSV_ESCAPES: Final = str.maketrans({"\\": r"\\", "\t": r"\t", "\n": r"\n", "\r": r"\r"})
_NO_LINE_BREAKS: Final = str.maketrans("", "", "\r\n")
_Style = Callable[..., str]
"""`click.style`, or a function with the same arguments that leaves the text plain."""


def as_json(records: Sequence[DisplayRecord]) -> Iterator[bytes]:
    """Yield each record in full as a line of JSON, encoded as UTF-8 regardless of the locale."""
    for record in records:
        _check_decoded(record.key)
        _check_decoded(record.value)
        yield format_json_line(record.topic, record)


def as_values(records: Sequence[DisplayRecord], paths: Sequence[str]) -> Iterator[bytes]:
    """Yield each record's full value or, if `paths` is given, those fields separated by tabs."""
    for record in records:
        value = record.value
        _check_decoded(value)
        if paths:
            columns = map(Fields(record).column, paths)
            data = "\t".join(text.translate(_TSV_ESCAPES) for text in columns).encode(errors="replace")
        elif value is None:
            data = b"null"
        elif value.is_json:
            data = value.text.translate(_NO_LINE_BREAKS).encode(errors="replace")
        else:
            data = value.data or b""

        if sys.stdout.isatty():  # don't let record data control the terminal
            data = _encoded(visible(data.decode(errors="backslashreplace").replace("\r", "\n")))
        yield data + b"\n"


class Blocks:
    """Prints each record's title line, headers and value, highlighting `word` or else `substring`."""

    def __init__(self, *, shows_topic: bool, word: Word | None = None, substring: str = "") -> None:
        self._shows_topic = shows_topic
        self._word = word
        self._highlighted = word.pattern if word else None
        if substring and not word:
            self._highlighted = re.compile(re.escape(substring), re.IGNORECASE)
        self._style = _style_for_output()

    def lines(self, records: Sequence[DisplayRecord]) -> Iterator[bytes]:
        for record in records:
            segments = as_segments(record.value)
            title = self._title(record, has_segments=segments is not None)
            body = "\n".join(
                [title, *self._header_lines(record), *self._value_lines(segments or record.value)]
            )
            yield _encoded(body.replace("\n", "\n  ") + "\n")

    def _title(self, record: DisplayRecord, *, has_segments: bool) -> str:
        style = self._style
        title = style(format_local_time(record.timestamp_ms, with_ms=True), dim=True)
        if self._shows_topic:
            title += f"  {style(record.topic, 'magenta')}"
        title += style(f"  partition {record.partition}  offset {record.offset}", dim=True)

        if record.key is not None:
            key = style(format_preview(revealed_key(record.key), _LINE_MAX), bold=True)
            title += f"  {style('key', dim=True)} {key}"
        if has_segments:
            title += style("  (stored as JSON)", dim=True)
        return title + _labels(record, style)

    def _header_lines(self, record: DisplayRecord) -> Iterator[str]:
        for name, content in record.headers[:_HEADERS_MAX]:
            value = "null" if content is None else format_preview(content, _LINE_MAX)
            yield self._style(f"{format_preview(Content('text', name), _LINE_MAX)}: {value}", dim=True)
        if len(record.headers) > _HEADERS_MAX:
            yield self._style(f"(Truncated. --json prints all {len(record.headers)} headers.)", "red")

    def _value_lines(self, value: Content | None) -> Iterator[str]:
        style = self._style
        if value is None:
            yield style("(no value: a tombstone)", dim=True)
            return

        text = format_preview(value, _LINE_MAX)
        is_cut = False
        if not value.is_json or text.endswith("…"):
            text, is_cut = format_full(value, _VALUE_MAX)
        if style is not _unstyled or self._word:  # otherwise, splitting the text into tokens changes nothing
            text = self._marked(text, value)

        yield text or style("(empty)", dim=True)
        if value.problem:
            yield style(f"({value.problem})", "red")
        if is_cut:
            yield style(f"(Truncated. --json prints all {len(value.data or b'')} bytes.)", "red")

    def _marked(self, text: str, value: Content) -> str:
        """Colour a value's text, and show where it matches the search."""
        word = self._word
        parts = (
            [(_COLOURS.get(kind), part) for kind, part in tokens(text)] if value.is_json else [(None, text)]
        )
        text = "".join(self._coloured(part, colour) for colour, part in parts)

        # Show an excerpt if the match isn't visible, which happens if it is escaped, is in binary data, or is
        # in the truncated part.
        is_highlighted = word and any(word.pattern.search(part) for _, part in parts)
        if word and not is_highlighted and (found := word.excerpt(value, _AROUND_MATCH, _AROUND_MATCH)):
            text += f"\nMatch: {found.before}{self._style(found.match, reverse=True)}{found.after}"
        return text

    def _coloured(self, text: str, colour: str | None) -> str:
        """Colour a piece of text, and highlight each match in it."""

        def coloured(part: str) -> str:
            return self._style(part, colour) if colour and part else part

        styled = []
        position = 0
        for match in self._highlighted.finditer(text) if self._highlighted else ():
            styled += [coloured(text[position : match.start()]), self._style(match[0], colour, reverse=True)]
            position = match.end()
        return "".join([*styled, coloured(text[position:])])


class FieldTable:
    """A table that is printed as records arrive, widening its columns to fit longer values."""

    def __init__(self, paths: Sequence[str], *, shows_topic: bool) -> None:
        self._paths = paths
        self._shows_topic = shows_topic
        self._titles = ["TIME", *["TOPIC"] * shows_topic, "PARTITION", "OFFSET", "KEY", *paths]
        self._widths = list(map(len, self._titles))
        self._has_started = False
        self._style = _style_for_output()

    def lines(self, records: Sequence[DisplayRecord]) -> Iterator[bytes]:
        rows = list(map(self._cells, records))
        for row in rows:
            self._widths = list(map(max, self._widths, map(len, row)))

        if rows and not self._has_started:
            self._has_started = True
            yield _encoded(self._style(self._line(self._titles), bold=True) + "\n")
        for record, row in zip(records, rows, strict=True):
            yield _encoded(f"{self._line(row)}{_labels(record, self._style)}\n")

    def _line(self, cells: Sequence[str]) -> str:
        return "  ".join(map(str.ljust, cells, self._widths)).rstrip()

    def _cells(self, record: DisplayRecord) -> list[str]:
        columns = map(Fields(record).column, self._paths)
        return [
            format_local_time(record.timestamp_ms, with_ms=True),
            *[record.topic] * self._shows_topic,
            str(record.partition),
            str(record.offset),
            format_preview(revealed_key(record.key), _LINE_MAX) if record.key else "-",
            *(format_preview(Content("text", text), _LINE_MAX) or "-" for text in columns),
        ]


def _check_decoded(content: Content | None) -> None:
    """Fail during a registry outage, so that scripts don't mistake undecoded bytes for the real data."""
    if content and content.problem in REGISTRY_PROBLEMS:
        raise click.ClickException(f"{content.problem} {_WITHOUT_REGISTRY}")


def _encoded(text: str) -> bytes:
    return text.encode(sys.stdout.encoding, "backslashreplace")


def _style_for_output() -> _Style:
    return click.style if sys.stdout.isatty() else _unstyled


def _unstyled(text: str, colour: str | None = None, **attributes: bool) -> str:
    return text


def _labels(record: DisplayRecord, style: _Style) -> str:
    labels = _TRANSACTION_LABELS[record.transaction] + "  (dead letter)" * record.is_dead_letter
    return labels and style(labels, "red")
