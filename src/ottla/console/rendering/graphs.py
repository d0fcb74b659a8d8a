"""A left-to-right Sugiyama layout for directed graphs, which the `graph` macro then draws."""

from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from itertools import accumulate, pairwise
from statistics import fmean
from typing import Final, NamedTuple

BOX_WIDTH: Final = 184
BOX_HEIGHT: Final = 46
_COLUMN_GAP: Final = 44
_ROW_GAP: Final = 14
_LANE_HEIGHT: Final = 2
"""The height reserved for an arrow that passes through a column."""
_SWEEPS: Final = 6


class Box(NamedTuple):
    """A graph node. `kind` is its CSS class (such as `topic`), and `detail` is its second line of text."""

    kind: str
    label: str
    detail: str = ""
    link: str = ""


class Arrow(NamedTuple):
    """An edge between two boxes, identified by their keys. Active edges are animated to show data flowing."""

    source: Hashable
    target: Hashable
    is_active: bool = False


class Drawing(NamedTuple):
    """A graph after layout. Coordinates are in pixels."""

    width: int
    height: int
    boxes: list[tuple[Box, float, float]]
    """Each box, with the coordinates of its top-left corner."""
    paths: list[tuple[str, bool, Box, Box]]
    """For each arrow: its SVG path, whether it is active, and its source and target boxes."""


def lay_out(boxes: Mapping[Hashable, Box], arrows: Sequence[Arrow]) -> Drawing:
    """Place each box to the right of its sources. In a cycle, one arrow has to point backwards."""
    columns = _assign_columns(boxes, arrows)
    chains = [list(_chain(arrow, columns)) for arrow in arrows]

    neighbours: dict[Hashable, list[Hashable]] = {key: [] for key in columns}
    for source, target in (pair for chain in chains for pair in pairwise(chain)):
        neighbours[source].append(target)
        neighbours[target].append(source)

    layers = _order(columns, neighbours)
    heights = {key: BOX_HEIGHT if key in boxes else _LANE_HEIGHT for key in columns}
    middles = _align(layers, neighbours, heights)

    height = round(max((middles[key] + heights[key] / 2 + 1 for key in middles), default=0))
    places = {key: (1 + column * (BOX_WIDTH + _COLUMN_GAP), middles[key]) for key, column in columns.items()}
    return Drawing(
        width=max(0, len(layers) * (BOX_WIDTH + _COLUMN_GAP) - _COLUMN_GAP + 2),
        height=height,
        boxes=[(box, places[key][0], places[key][1] - BOX_HEIGHT / 2) for key, box in boxes.items()],
        paths=[
            (_path([places[key] for key in chain]), arrow.is_active, boxes[arrow.source], boxes[arrow.target])
            for arrow, chain in zip(arrows, chains, strict=True)
        ],
    )


def _assign_columns(keys: Iterable[Hashable], arrows: Sequence[Arrow]) -> dict[Hashable, int]:
    """Assign columns in topological order.

    A cycle is broken at the box that has the most sources already placed.
    """
    sources: dict[Hashable, set[Hashable]] = {key: set() for key in keys}
    for arrow in arrows:
        sources[arrow.target].add(arrow.source)

    columns: dict[Hashable, int] = {}
    while waiting := [key for key in sources if key not in columns]:
        ready = [key for key in waiting if sources[key] <= columns.keys()]
        for key in ready or [max(waiting, key=lambda candidate: len(sources[candidate] & columns.keys()))]:
            columns[key] = 1 + max(
                (columns[source] for source in sources[key] if source in columns), default=-1
            )

    # If a box has no sources, move it next to its targets.
    for key in [key for key in sources if not sources[key]]:
        columns[key] = min((columns[arrow.target] for arrow in arrows if arrow.source == key), default=1) - 1
    return columns


def _chain(arrow: Arrow, columns: dict[Hashable, int]) -> Iterator[Hashable]:
    """Yield the source, one lane per intervening column, and the target. Adds the lanes to `columns`."""
    first = columns[arrow.source]
    last = columns[arrow.target]
    yield arrow.source
    for column in range(first + 1, last) if first < last else range(first - 1, last, -1):
        lane = (Arrow, arrow.source, first < last, column)  # arrows from the same source share lanes
        columns[lane] = column
        yield lane
    yield arrow.target


def _order(
    columns: Mapping[Hashable, int], neighbours: Mapping[Hashable, Sequence[Hashable]]
) -> list[list[Hashable]]:
    """Order the boxes in each column to reduce crossings.

    Boxes are sorted by the mean row of their neighbours. The sweeps over the columns alternate between
    leftwards and rightwards.
    """
    layers: list[list[Hashable]] = [[] for _ in range(1 + max(columns.values(), default=-1))]
    for key, column in columns.items():
        layers[column].append(key)
    rows = {key: (row + 0.5) / len(layer) for layer in layers for row, key in enumerate(layer)}

    for step in (-1, 1) * (_SWEEPS // 2):
        for layer in layers[::step]:
            beside = {
                key: [
                    rows[neighbour]
                    for neighbour in neighbours[key]
                    if columns[neighbour] == columns[key] - step
                ]
                for key in layer
            }
            layer.sort(key={key: fmean(beside[key] or [rows[key]]) for key in layer}.__getitem__)
            rows |= {key: (row + 0.5) / len(layer) for row, key in enumerate(layer)}
    return layers


def _align(
    layers: Sequence[Sequence[Hashable]],
    neighbours: Mapping[Hashable, Sequence[Hashable]],
    heights: Mapping[Hashable, int],
) -> dict[Hashable, float]:
    """Return each box's vertical centre.

    Each box is placed near its neighbours, but boxes never overlap or change order.
    """
    packed = {
        key: bottom - _ROW_GAP - heights[key] / 2
        for layer in layers
        for key, bottom in zip(layer, accumulate(heights[key] + _ROW_GAP for key in layer), strict=True)
    }
    middles = dict(packed)

    for layer in [*layers[1:], *layers[-2::-1]] * _SWEEPS:
        # Each block represents a run of touching boxes. It lists each box's ideal shift from its position in
        # `packed`.
        blocks: list[list[float]] = []
        for key in layer:
            blocks.append([fmean(middles[neighbour] for neighbour in neighbours[key] or [key]) - packed[key]])
            while len(blocks) > 1 and fmean(blocks[-2]) > fmean(blocks[-1]):
                blocks[-2:] = [blocks[-2] + blocks[-1]]
        shifts = [fmean(block) for block in blocks for _ in block]
        middles |= {key: packed[key] + shift for key, shift in zip(layer, shifts, strict=True)}

    top = min((middles[key] - heights[key] / 2 for key in middles), default=0)
    return {key: round(y - top + 1) for key, y in middles.items()}


def _path(places: Sequence[tuple[float, float]]) -> str:
    """Return an SVG path that curves from column to column. Backward arrows are drawn slightly lower."""
    is_forward = places[0][0] < places[-1][0]
    leaves, enters, lower = (BOX_WIDTH, 0, 0) if is_forward else (0, BOX_WIDTH, _ROW_GAP / 2)

    steps = []
    for (x1, y1), (x2, y2) in pairwise((x, y + lower) for x, y in places):
        start = x1 + leaves
        end = x2 + enters
        bend = (start + end) / 2
        steps.append(
            f"{start:g},{y1:g} C{bend:g},{y1:g} {bend:g},{y2:g} {end - (6 if is_forward else -6):g},{y2:g}"
        )
    return "M" + " L".join(steps)
