"""Tables, colours and progress bars. Data is never truncated, wrapped or interpreted as markup.

`rich` is imported on first use, so that services and JSON output don't pay for loading it. Tables are padded
here, because its table layout is far too slow for thousands of rows.
"""

import sys
import textwrap
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from itertools import zip_longest
from typing import TYPE_CHECKING, Final, NamedTuple

from ottla.ottla_command import ottla_command
from ottla.overview.findings import Severity, Suggestion

if TYPE_CHECKING:
    from rich.status import Status
    from rich.text import Text

EXIT_PROBLEMS: Final = 3
"""The exit code for a command that ran successfully but found problems."""
EXIT_UNKNOWN: Final = 1
"""The exit code for a command that couldn't determine whether there are problems."""
SEVERITY_STYLES: Final = {
    None: "green",
    Severity.CRITICAL: "red",
    Severity.WARNING: "yellow",
    Severity.UNKNOWN: "yellow",
    Severity.INFO: "cyan",
}
_UNLIMITED: Final = 10**8
_YEAR_MAX: Final = 9999
_COLUMN_GAP: Final = "  "


class Table(NamedTuple):
    """A table whose cells are already escaped and padded. The first row holds the titles."""

    rows: list[Sequence["str | Text"]]


Screen = list["str | Text | Table"]


def escape_control_chars(text: str, keep: str = "") -> str:
    """Escape any characters that could control a terminal, except for those in `keep`."""
    if text.isprintable():
        return text
    return "".join(char if char.isprintable() or char in keep else ascii(char)[1:-1] for char in text)


def styled(text: str, style: str, rest: str = "") -> "Text":
    """Return `text` in a `rich` style such as `bold red`, followed by the unstyled `rest`."""
    from rich.text import Text

    return Text.assemble((escape_control_chars(text), style), escape_control_chars(rest))


def wrap_paragraph(paragraph: str, prefix: str, width: int = 100) -> list[str]:
    """Format a paragraph after `prefix`, wrapping and indenting it only if the output is a terminal."""
    return textwrap.wrap(
        escape_control_chars(paragraph),
        width if sys.stdout.isatty() else _UNLIMITED,
        initial_indent=prefix,
        subsequent_indent=" " * len(prefix),
        break_long_words=False,
        break_on_hyphens=False,
    )


def table(titles: Sequence[str], rows: Iterable[Sequence[object]]) -> Table:
    """Build a table with its numeric columns right-aligned. None is shown as an empty cell."""
    headings = [styled(title, "bold") for title in titles]
    columns = map(_padded, zip_longest(headings, *rows))
    return Table(list(zip(*columns, strict=True)))


def _padded(column: Sequence[object]) -> list["str | Text"]:
    """Escape a column's title and cells, and pad them to the same width on a terminal."""
    from rich.cells import cell_len
    from rich.text import Text

    texts = ["" if cell is None else escape_control_chars(str(cell)) for cell in column]
    widths = [len(text) if text.isascii() else cell_len(text) for text in texts]
    width_max = max(widths)
    is_numeric = all(text[:1] in "0123456789?" for text in texts[1:])

    padded: list[str | Text] = []
    for cell, text, width in zip(column, texts, widths, strict=True):
        padding = " " * (width_max - width)
        if isinstance(cell, Text) and text:
            padded.append(Text.assemble(padding, cell) if is_numeric else Text.assemble(cell, padding))
        else:
            padded.append(padding + text if is_numeric else text + padding)
    return padded


def render(screen: Screen) -> str:
    """Render a screen as a single string, with colours if standard output is a terminal."""
    from rich.console import Console
    from rich.segment import Segments

    console = Console()
    # The legacy Windows console would print colour escape sequences literally.
    has_colours = console.color_system is not None and not console.legacy_windows

    def coloured(text: "str | Text") -> str:
        if isinstance(text, str) or not has_colours:
            return str(text)
        with console.capture() as capture:
            console.print(Segments(text.render(console)), crop=False)
        return capture.get()

    lines = []
    for part in screen:
        if isinstance(part, str):
            lines.append(escape_control_chars(part, keep="\n\t"))
        elif isinstance(part, Table):
            lines += (_COLUMN_GAP.join(map(coloured, row)).rstrip() for row in part.rows)
        else:
            lines.append(coloured(part).rstrip())
    return "\n".join(lines)


def progress(text: str) -> "Status":
    """Return a context manager that shows a spinner if standard error is a terminal."""
    from rich.console import Console

    return Console(stderr=True).status(styled(text, ""))


@contextmanager
def progress_bar(text: str) -> Iterator[Callable[[int, int], None]]:
    """Show a progress bar if standard error is a terminal.

    Yields a function that updates the bar, given the completed and total amounts of work.
    """
    from rich.console import Console
    from rich.markup import escape
    from rich.progress import Progress

    with Progress(console=Console(stderr=True), transient=True, disable=not sys.stderr.isatty()) as bar:
        task = bar.add_task(escape(escape_control_chars(text)), total=None)
        yield lambda completed, total: bar.update(task, completed=completed, total=total)


def format_suggestion(suggestion: Suggestion | None, separator: str = " ") -> str:
    """Format a suggestion, followed by its command in a form that the user can run."""
    if suggestion is None:
        return ""
    text, command, condition = suggestion
    if condition:
        text = f"{text} {condition}:"
    return f"{text}{separator}{ottla_command(*command)}" if command else text


def format_number(number: int | None) -> str:
    """Format a number, or `?` if it is unknown."""
    return "?" if number is None else str(number)


def format_local_time(time_ms: int | None, *, with_ms: bool = False) -> str:
    """Format a time in the local time zone, including the zone's name. An unknown time becomes a dash."""
    if time_ms is None or time_ms < 0:
        return "-"

    fraction = f".{time_ms % 1000:03}" if with_ms else ""
    try:
        local = time.localtime(time_ms // 1000)
    except (ValueError, OverflowError, OSError):
        return str(time_ms)
    if local.tm_year > _YEAR_MAX:
        return str(time_ms)
    return time.strftime(f"%Y-%m-%d %H:%M:%S{fraction} %Z", local)
