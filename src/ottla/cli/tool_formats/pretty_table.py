"""Formats tables like Kafka's newer tools (`ToolsUtils.prettyPrintTable`)."""

from collections.abc import Iterator, Sequence


def pretty_table(headers: Sequence[str], rows: Sequence[Sequence[object]]) -> Iterator[str]:
    """Yield a table's lines, with each cell padded to its column's width and followed by a tab."""
    cells = [headers, *([str(cell) for cell in row] for row in rows)]
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    for row in cells:
        yield "".join(f"{cell:{width}}\t" for cell, width in zip(row, widths, strict=True)) + "\n"
