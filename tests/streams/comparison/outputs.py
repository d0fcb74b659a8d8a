"""Topology steps and results as text, both recorded from Kafka Streams and produced by this package."""

import re
from collections.abc import Iterable, Sequence
from datetime import timedelta
from pathlib import Path
from typing import Any

from ottla.client.core.consumer.record import RawRecord
from ottla.streams import App
from tests.streams.comparison.inputs import Input
from tests.streams.comparison.timings import BacklogDriver, JavaClockDriver, Timing
from tests.streams.comparison.topologies import LEFT, RIGHT, TOPOLOGIES

_NAMES = re.compile(r"(?<=stores: \[)[^]]+|(?<= (?:<--|-->) ).+")
_FUNCTION = re.compile(r"(?<=extractor class: )[^)]+")
_STORE_NUMBER = re.compile(r"(?<=left-STATE-STORE)-\d+|(?<=right-STATE-STORE)-\d+")
"""Java adds a number to the store of a table without a name. Ottla only does so if it has no changelog."""
_OWN_FORMATS = ("app-final-store-changelog", "app-late-Buffer-changelog")
"""Changelogs of `suppress` and of joins with a grace period, whose format is not that of Kafka Streams."""
_PAIR_STORES = re.compile(r"(?<=stores: \[)[\w, -]+-pairs(?=])")
"""Kafka Streams has no stores for what a table aggregation has added."""
_NEVER_ADDED = "\tx30\t"
"""The group "0", from which Kafka Streams subtracts the initial count of each new window."""
_NO_MATCH = ("__streams.no-match", b"")
"""The header of the responses in a join by foreign key that Kafka Streams does not send."""
_VERSIONED = re.compile(r"(app-(?:\w+-history|latest|versions)-changelog)\t.*\t(\d+)")
_HISTORY_MS = 300
RECORDED = Path(__file__).parent / "outputs.txt"
_REUSING = ("table_with_store", "table_join", "stream_table_join", "stream_versions_join", "foreign_key_join")
COMPARED = [*TOPOLOGIES, *(f"{name} with reuse.ktable.source.topics" for name in _REUSING)]
"""All topologies with default settings, and some with a `topology.optimization`."""


def recorded_outputs() -> dict[str, list[str]]:
    """Return the recorded output of Kafka Streams for each topology."""
    return by_topology(RECORDED.read_text().splitlines())


def by_topology(lines: Iterable[str]) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for line in lines:
        if line.startswith("== "):
            name = line[3:]
            output = found[name] = []
        elif line.startswith(_OWN_FORMATS) or (name == "windows_grouped" and _NEVER_ADDED in line):
            continue
        else:
            output.append(_comparable(line))
    return {name: _without_ignored_versions(output) for name, output in found.items()}


def _without_ignored_versions(lines: list[str]) -> list[str]:
    """Leave out records of changelogs that have no effect on a store with a history.

    Only Java logs those that are older than the history. Only Ottla repeats the latest value of a key.
    """
    kept: list[str] = []
    latest_ms: dict[str, int] = {}
    for line in lines:
        if versioned := _VERSIONED.fullmatch(line):
            topic, timestamp = versioned[1], int(versioned[2])
            latest_ms[topic] = max(timestamp, latest_ms.get(topic, 0))
            if timestamp < latest_ms[topic] - _HISTORY_MS or line in kept:
                continue
        kept.append(line)
    return kept


def _comparable(line: str) -> str:
    """Leave out functions and numbers of stores. Sort stores and neighbours, which Java orders by hash."""
    line = _STORE_NUMBER.sub("", _FUNCTION.sub("", _PAIR_STORES.sub("", line)))
    names = _NAMES.search(line)
    return line.replace(names[0], ", ".join(sorted(names[0].split(", ")))) if names else line


def output_of(
    name: str, records: Sequence[Input], timing: Timing | None = None, **settings: Any
) -> list[str]:
    """Run a topology in Python. Return the same lines as Topologies.java.

    Without a `timing`, each record is processed at once, and the wall clock advances after it.
    """
    name, _, optimization = name.partition(" with ")
    defaults: dict[str, Any] = {"topology_optimization": optimization} if optimization else {}
    app = App("app", **defaults | settings)
    TOPOLOGIES[name](app)
    topics = {topic.name: topic for topic in (LEFT, RIGHT)}
    description = app.topology.describe()
    driver = JavaClockDriver(app) if timing is None else BacklogDriver(app, timing)
    for record in records:
        if record.topic in description:
            driver.send(topics[record.topic], record.value, key=record.key, timestamp_ms=record.timestamp)
            if timing is None:
                driver.advance(timedelta(seconds=2))
    if isinstance(driver, BacklogDriver):
        driver.run()
    lines = [_comparable(f"| {line}") for line in description.splitlines()]
    for topic, written in sorted(driver.written.items()):
        if topic not in (*topics, *_OWN_FORMATS) and not topic.endswith("-pairs-changelog"):
            lines += [f"{topic}\t{_line(record)}" for record in written if _NO_MATCH not in record.headers]
    return _without_ignored_versions(lines)


def _line(record: RawRecord) -> str:
    return f"{_hex(record.key)}\t{_hex(record.value)}\t{record.timestamp}"


def _hex(data: bytes | None) -> str:
    return "-" if data is None else f"x{data.hex()}"
