"""The results that the README shows."""

from collections.abc import Iterable
from typing import NamedTuple

from bench.harness.figures import RESIDENT, TIME, Figure
from bench.harness.results import Results, Row

ENGLISH = (
    "An empty node starts in {} and uses {}. Apache Kafka needs {} and {}\n"
    "([measurements](docs/performance.md#startup-and-idle))."
)
"""A template whose fields are Ottla's startup time and memory, followed by Apache Kafka's."""
SPANISH = (
    "Un nodo vacío arranca en {} y usa {}. Apache Kafka necesita {} y {}\n"
    "([mediciones](docs/performance.md#startup-and-idle))."
)


class Highlight(NamedTuple):
    """A result to highlight."""

    case: str
    figure: Figure


START = Highlight("start of a formatted node", TIME)
MEMORY = Highlight("a node at rest", RESIDENT)


def found(results: Results, highlights: Iterable[Highlight]) -> list[tuple[Highlight, Row]]:
    """Return each highlight that was measured, together with its row from the results."""
    rows = {(row.case, row.figure): row for row in results.rows}
    return [(each, rows[each]) for each in highlights if each in rows]
