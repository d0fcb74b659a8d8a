"""All benchmark cases by section, in the order in which they run."""

import re

from bench.cases import (
    aged_cluster,
    aging,
    backup,
    change_capture,
    client_features,
    clients,
    cluster,
    command_line,
    connect,
    connectors,
    group_loading,
    groups,
    hospital,
    latency,
    logs,
    planner,
    python_clients,
    recovery,
    requests,
    scale,
    search,
    security,
    size,
    start,
    streams,
    tiering,
    transactions,
)
from bench.cases.case import Case
from bench.harness.results import AGING, OURS, PEERS, WITH_FSYNC, WITHOUT_FSYNC

SECTIONS: dict[str, list[Case]] = {
    "A hospital": hospital.CASES,
    "Startup and idle": start.CASES,
    "Single requests": requests.CASES,
    "Applications": clients.CASES,
    "Python clients": python_clients.CASES,
    "Streams": streams.CASES,
    "Connect workers": connect.CASES,
    "Connect": [*change_capture.CASES, *connect.COPYING],
    "Features": [*command_line.CASES, *client_features.CASES, *connectors.CASES],
    "Latency": latency.CASES,
    "Transactions": transactions.CASES,
    "Groups": [*groups.CASES, *group_loading.CASES],
    "Security": security.CASES,
    "Logs": [*logs.CASES, *backup.CASES, *aged_cluster.CASES],
    AGING: [*aging.CASES, *recovery.CASES],
    "Tiered storage": tiering.CASES,
    "Three nodes": cluster.CASES,
    "Size": [*size.CASES, *planner.CASES, *search.CASES],
    "Scale": scale.CASES,
}
WORKS = (
    ("a hospital of 200 beds, with fsync",),
    ("start of a formatted node",),
    ("a node at rest",),
    ("kafka-topics --list",),
    ("produce 100 B, 64 connections, with fsync",),
    ("fetch 100 B, 64 connections", "fetch 100 quiet partitions"),
    ("offset commit, 8 connections, with fsync",),
    (
        "librdkafka produces 1 kB, with fsync",
        "librdkafka produces 1 kB over TLS, with fsync",
        "three nodes, librdkafka produces 1 kB, acks=all, with fsync",
    ),
    ("librdkafka consumes 1 kB",),
    ("a Python client writes 100 B",),
    ("a Python client reads 100 B",),
    ("a Python client writes Avro",),
    ("a Python client reads Avro",),
    tuple(case.title for case in python_clients.EMPTY_HANDLERS),
    tuple(case.title for case in python_clients.INSERTING_HANDLERS),
    ("Streams: group_by and a mean per minute",),
    ("change data capture with Avro",),
    ("three nodes, produce 100 B, acks=all, 1 connection, with fsync",),
    ("50 producers commit transactions, with fsync",),
    ("back up 2 GB",),
    tuple(case.title for case in requests.BACKLOGS),
)
"""The workloads that users ask about, at Ottla's default durability.

The cases within a workload differ only in setup or size.
"""
DEFAULT = frozenset(
    variant
    for titles in WORKS
    for title in titles
    for variant in (title, title.replace(WITH_FSYNC, WITHOUT_FSYNC))
)
"""These workloads, and the same ones at Apache Kafka's default durability."""


def chosen(words: list[str], *, is_all: bool) -> dict[str, list[Case]]:
    """Return the cases whose title or section contains one of these words.

    If `words` is empty, return the `DEFAULT` cases. `is_all` adds all other cases, and more Python clients.
    """

    def is_chosen(section: str, case: Case) -> bool:
        if not is_all and case.library not in (None, OURS, *PEERS):
            return False
        return (
            _contains_any_word(f"{section} {case.title}", words) if words else is_all or case.title in DEFAULT
        )

    selected = {
        section: [case for case in cases if is_chosen(section, case)] for section, cases in SECTIONS.items()
    }
    return {section: cases for section, cases in selected.items() if cases}


def _contains_any_word(title: str, words: list[str]) -> bool:
    return any(re.search(rf"(?<!\w){re.escape(word)}(?!\w)", title, re.IGNORECASE) for word in words)
