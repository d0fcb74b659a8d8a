"""Tests for the layout of maps and topologies."""

from collections.abc import Hashable
from itertools import combinations

from hypothesis import given, settings, strategies

from ottla.console.rendering.graphs import BOX_HEIGHT, BOX_WIDTH, Arrow, Box, lay_out

_BOXES: dict[Hashable, Box] = {number: Box("topic", str(number)) for number in range(7)}
_PAIRS = strategies.sets(strategies.sampled_from([(a, b) for a in range(7) for b in range(7) if a != b]))


@given(_PAIRS)
@settings(max_examples=40)
def test_boxes_lie_inside_the_drawing_and_do_not_overlap(pairs: set[tuple[int, int]]) -> None:
    drawing = lay_out(_BOXES, [Arrow(*each) for each in pairs])
    places = [(x, y) for _, x, y in drawing.boxes]
    assert all(
        0 <= x <= drawing.width - BOX_WIDTH and 0 <= y <= drawing.height - BOX_HEIGHT for x, y in places
    )
    assert all(
        one[0] != other[0] or abs(one[1] - other[1]) > BOX_HEIGHT for one, other in combinations(places, 2)
    )


@given(_PAIRS)
@settings(max_examples=40)
def test_all_arrows_point_right_in_an_acyclic_graph(pairs: set[tuple[int, int]]) -> None:
    forward = [(source, target) for source, target in pairs if source > target]
    xs = [x for _, x, _ in lay_out(_BOXES, [Arrow(*each) for each in forward]).boxes]
    assert all(xs[source] < xs[target] for source, target in forward)
