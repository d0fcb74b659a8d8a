"""Tables, colours and progress bars. Data is never truncated, wrapped or interpreted as markup.

`rich` is imported on first use, so that services and JSON output don't pay for loading it.
"""

import sys
import textwrap
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from datetime import datetime
from typing import TYPE_CHECKING, Final

from ottla.ottla_command import ottla_command
from ottla.overview.findings import Severity, Suggestion

if TYPE_CHECKING:
    from rich.status import Status
    from rich.table import Table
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
_UNITS: Final = ("B", "kB", "MB", "GB", "TB", "PB")
_UNLIMITED: Final = 10**8
Screen = list["str | Text | Table"]


def escape_control_chars(text: str, keep: str = "") -> str:
    """Escape any characters that could control a terminal, except for those in `keep`."""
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


def table(titles: Sequence[str], rows: Iterable[Sequence[object]]) -> "Table":
    """Build a table with its numeric columns right-aligned. None is shown as an empty cell."""
    from rich.table import Table
    from rich.text import Text

    result = Table(*titles, box=None, pad_edge=False)
    for row in rows:
        cells = ("" if cell is None else cell for cell in row)
        result.add_row(
            *(cell if isinstance(cell, Text) else Text(escape_control_chars(str(cell))) for cell in cells)
        )

    for column in result.columns:
        column.no_wrap = True
        if all(str(cell)[:1] in "0123456789?" for cell in column.cells):
            column.justify = "right"
    return result


def render(screen: Screen) -> str:
    """Render a screen as a single string, with colours if standard output is a terminal."""
    from rich.console import Console

    console = Console(width=_UNLIMITED, height=_UNLIMITED, markup=False)
    if console.legacy_windows:  # it would print colour escape sequences literally
        console = Console(width=_UNLIMITED, height=_UNLIMITED, markup=False, color_system=None)

    lines = []
    for part in screen:
        if isinstance(part, str):
            lines.append(escape_control_chars(part, keep="\n\t"))
        else:
            with console.capture() as capture:
                console.print(part)
            lines += map(str.rstrip, capture.get().splitlines())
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


def format_size(size: int) -> str:
    """Format a size in bytes using a suitable unit and at most three digits."""
    amount = float(size)
    unit = 0
    while amount >= 999.5 and unit < len(_UNITS) - 1:
        amount = amount / 1000
        unit = unit + 1
    return f"{amount:.{0 if unit == 0 or amount >= 99.95 else 1}f} {_UNITS[unit]}"


def format_local_time(time_ms: int | None, *, with_ms: bool = False) -> str:
    """Format a time in the local time zone, including the zone's name. An unknown time becomes a dash."""
    if time_ms is None or time_ms < 0:
        return "-"

    fraction = f".{time_ms % 1000:03}" if with_ms else ""
    try:
        return f"{datetime.fromtimestamp(time_ms // 1000).astimezone():%Y-%m-%d %H:%M:%S{fraction} %Z}"
    except (ValueError, OverflowError, OSError):
        return str(time_ms)
