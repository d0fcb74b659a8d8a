"""The most important results for small deployments, for the home page."""

from typing import NamedTuple

from bench.figures import CPU_PER_REQUEST, P50, PAUSE, RESIDENT, THROUGHPUT, TIME, Figure
from bench.results import Results, Row


class Highlight(NamedTuple):
    """A row of the results with a description that is clear without the rest of the table."""

    case: str
    figure: Figure
    english: str
    spanish: str


HIGHLIGHTS = [
    Highlight(
        "start of a formatted node",
        TIME,
        "time from start to the first acknowledged record",
        "tiempo del arranque al primer registro confirmado",
    ),
    Highlight("a node at rest", RESIDENT, "memory of an idle node", "memoria de un nodo en reposo"),
    Highlight("kafka-topics --list", TIME, "`kafka-topics --list`", "`kafka-topics --list`"),
    Highlight(
        "produce 100 B, 64 connections",
        CPU_PER_REQUEST,
        "CPU time per small write, 64 connections",
        "tiempo de CPU por escritura pequeña, 64 conexiones",
    ),
    Highlight(
        "librdkafka produces 1 kB",
        THROUGHPUT,
        "librdkafka produces 1 kB records",
        "librdkafka escribe registros de 1 kB",
    ),
    Highlight("librdkafka consumes 1 kB", THROUGHPUT, "librdkafka consumes them", "librdkafka los lee"),
    Highlight(
        "librdkafka produces one after the other",
        P50,
        "time until a record is acknowledged, median",
        "tiempo hasta que se confirma un registro, mediana",
    ),
    Highlight("three nodes, memory", RESIDENT, "memory of three nodes", "memoria de tres nodos"),
    Highlight(
        "kill -9 of a broker that leads",
        PAUSE,
        "pause of a producer when its broker is killed",
        "pausa de un productor cuando muere su broker",
    ),
]


def found(results: Results) -> list[tuple[Highlight, Row]]:
    """Return the highlights for which the results have a row."""
    rows = {(row.case, row.figure): row for row in results.rows}
    return [(each, rows[each[:2]]) for each in HIGHLIGHTS if each[:2] in rows]
