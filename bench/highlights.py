"""The most important results for small deployments, for the home page and the README."""

from collections.abc import Iterable
from typing import NamedTuple

from bench.figures import CPU_OF_NODES, CPU_PER_RECORD, CPU_PER_REQUEST, RESIDENT, TIME, Figure
from bench.results import Results, Row


class Language(NamedTuple):
    """The text that surrounds the highlights, in one language."""

    what: str
    no_ratio: str
    readme: str
    """A template whose positional fields are Ottla's startup time and memory, followed by Apache Kafka's."""


ENGLISH = Language(
    what="Measurement",
    no_ratio="A ratio is omitted if Apache Kafka never warmed up, fell behind, or saturated the machine.",
    readme=(
        "An empty node starts in {} and uses {}. Apache Kafka needs {} and {}\n"
        "(`{command}`, [{date}](docs/performance.md#startup-and-idle))."
    ),
)
SPANISH = Language(
    what="Medición",
    no_ratio="Se omite el cociente si Apache Kafka no llegó a calentarse, se retrasó o saturó la máquina.",
    readme=(
        "Un nodo vacío arranca en {} y usa {}. Apache Kafka necesita {} y {}\n"
        "(`{command}`, [{date}](docs/performance.md#startup-and-idle))."
    ),
)


class Highlight(NamedTuple):
    """A result to highlight, with its label in each language."""

    case: str
    figure: Figure
    english: str
    spanish: str


START = Highlight(
    "start of a formatted node",
    TIME,
    "time from startup to the first acknowledged record",
    "tiempo del arranque al primer registro confirmado",
)
MEMORY = Highlight("a node at rest", RESIDENT, "memory of an idle node", "memoria de un nodo en reposo")
HIGHLIGHTS = [
    Highlight(
        "a hospital of 200 beds, with fsync",
        CPU_OF_NODES,
        "CPU for a 200-bed hospital on six nodes, with TLS, ACLs and fsync",
        "CPU para un hospital de 200 camas en seis nodos, con TLS, ACL y fsync",
    ),
    MEMORY,
    Highlight(
        "fetch 100 B, 64 connections",
        CPU_PER_REQUEST,
        "CPU time per small read, 64 connections",
        "tiempo de CPU por lectura pequeña, 64 conexiones",
    ),
    Highlight(
        "Streams: group_by and a mean per minute",
        CPU_PER_RECORD,
        "CPU time per record to compute one-minute averages in Streams",
        "tiempo de CPU por registro al calcular medias por minuto en Streams",
    ),
]
"""The rows of the home page's table. Ottla usually wins two of them, and Apache Kafka the other two."""


def found(results: Results, highlights: Iterable[Highlight]) -> list[tuple[Highlight, Row]]:
    """Return each highlight that was measured, together with its row from the results."""
    rows = {(row.case, row.figure): row for row in results.rows}
    return [(each, rows[each[:2]]) for each in highlights if each[:2] in rows]
