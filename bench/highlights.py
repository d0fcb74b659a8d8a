"""The most important results for small deployments, for the home page and the README."""

from typing import NamedTuple

from bench.figures import (
    CPU_OF_NODES,
    CPU_PER_RECORD,
    CPU_PER_REQUEST,
    MACHINE_IDLE,
    P50,
    P99,
    RESIDENT,
    THROUGHPUT,
    TIME,
    Figure,
)
from bench.results import Results, Row


class Language(NamedTuple):
    """The words around the highlights."""

    what: str
    no_ratio: str
    readme: str
    """Its fields are the start time and the memory of Ottla, then those of Apache Kafka."""


ENGLISH = Language(
    what="What",
    no_ratio="A ratio is left out if Apache Kafka never got warm, fell behind, or saturated the machine.",
    readme=(
        "A node starts in {} and uses {}. Apache Kafka needs {} and {}\n"
        "(`{command}`, [{date}](docs/performance.md#startup-and-idle))."
    ),
)
SPANISH = Language(
    what="Qué",
    no_ratio="Se omite el cociente si Apache Kafka no llegó a calentarse, se retrasó o saturó la máquina.",
    readme=(
        "Un nodo arranca en {} y usa {}. Apache Kafka necesita {} y {}\n"
        "(`{command}`, [{date}](docs/performance.md#startup-and-idle))."
    ),
)


class Highlight(NamedTuple):
    """A row of the results, with a description that needs only the rows above it."""

    case: str
    figure: Figure
    english: str
    spanish: str


_SYNCED = "a hospital of 200 beds, with fsync"
_UNSYNCED = "a hospital of 200 beds, without fsync"
START = Highlight(
    "start of a formatted node",
    TIME,
    "time from start to the first acknowledged record",
    "tiempo del arranque al primer registro confirmado",
)
MEMORY = Highlight("a node at rest", RESIDENT, "memory of an idle node", "memoria de un nodo en reposo")
HIGHLIGHTS = [
    Highlight(
        _SYNCED,
        CPU_OF_NODES,
        "a hospital of 200 beds on six nodes, with TLS, ACLs and fsync: CPU",
        "un hospital de 200 camas en seis nodos, con TLS, ACL y fsync: CPU",
    ),
    Highlight(
        _SYNCED,
        P99,
        "… latency from gateway to consumer, p99",
        "… latencia de la pasarela al consumidor, p99",
    ),
    Highlight(_SYNCED, RESIDENT, "… memory", "… memoria"),
    Highlight(_SYNCED, MACHINE_IDLE, "… idle time of the machine", "… tiempo libre de la máquina"),
    Highlight(_UNSYNCED, CPU_OF_NODES, "the same without fsync: CPU", "lo mismo sin fsync: CPU"),
    Highlight(_UNSYNCED, P99, "… latency, p99", "… latencia, p99"),
    Highlight(_UNSYNCED, MACHINE_IDLE, "… idle time of the machine", "… tiempo libre de la máquina"),
    START,
    MEMORY,
    Highlight("kafka-topics --list", TIME, "`kafka-topics --list`", "`kafka-topics --list`"),
    Highlight(
        "produce 100 B, 64 connections, with fsync",
        CPU_PER_REQUEST,
        "CPU time per small write with fsync, 64 connections",
        "tiempo de CPU por escritura pequeña con fsync, 64 conexiones",
    ),
    Highlight(
        "librdkafka produces 1 kB, with fsync",
        THROUGHPUT,
        "librdkafka produces 1 kB records, with fsync",
        "librdkafka escribe registros de 1 kB, con fsync",
    ),
    Highlight("librdkafka consumes 1 kB", THROUGHPUT, "librdkafka consumes them", "librdkafka los lee"),
    Highlight(
        "librdkafka produces one after the other",
        P50,
        "time until a record is acknowledged, median",
        "tiempo hasta que se confirma un registro, mediana",
    ),
    Highlight(
        "Streams: count with default settings",
        CPU_PER_RECORD,
        "CPU time per record of a count in Streams, default settings",
        "tiempo de CPU por registro de un recuento en Streams, ajustes por defecto",
    ),
]


def found(results: Results) -> list[tuple[Highlight, Row]]:
    """Return the highlights for which the results have a row."""
    rows = {(row.case, row.figure): row for row in results.rows}
    return [(each, rows[each[:2]]) for each in HIGHLIGHTS if each[:2] in rows]
