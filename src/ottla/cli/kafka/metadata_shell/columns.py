"""Arranges names in columns that read from top to bottom, as `ls` does."""

from collections.abc import Iterator, Sequence

_GAP = 2
_NARROWEST = 4


def format_columns(names: Sequence[str], width: int | None) -> Iterator[str]:
    """Yield lines of at most `width` characters, or one line per name if `width` is None."""
    widths = _widths(names, width)
    rows = -(-len(names) // len(widths))
    for row in range(rows):
        cells = names[row::rows]
        *padded, last = zip(cells, widths, strict=False)
        end = last[0] if len(cells) == len(widths) else last[0].ljust(last[1])
        yield "".join(name.ljust(wide) for name, wide in padded) + end


def _widths(names: Sequence[str], width: int | None) -> list[int]:
    """Return the column widths for the layout that fits the most columns."""
    for columns in range((width or 0) // _NARROWEST, 1, -1):
        rows = -(-len(names) // columns)
        tops = range(0, len(names), rows)
        widths = [max(len(name) for name in names[top : top + rows]) + _GAP for top in tops]
        if len(widths) == columns and sum(widths) <= (width or 0):
            return widths
    return [0]
