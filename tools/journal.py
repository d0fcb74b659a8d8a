"""The journal of a test run: a file with one line of JSON for each finished test."""

import json
from contextlib import suppress
from pathlib import Path
from typing import Literal, NamedTuple


class Result(NamedTuple):
    """One attempt of one test."""

    test: str
    """The test's id in pytest."""
    outcome: Literal["passed", "failed", "skipped"]
    skip_reason: str
    ended_s: float
    """Unix time."""
    duration_s: float
    commit: str
    python: str
    figures: dict[str, object]
    """Measurements of the test, from pytest's `record_property`."""
    images: str = ""
    """The kind of container images that the run was given, or empty if it had no containers."""
    shard: str = ""
    """The shard that ran the test on its own machine, or empty if the run wasn't split."""


def append_result(journal: Path, result: Result) -> None:
    """Append a result to the journal, which is created if it is missing."""
    journal.parent.mkdir(parents=True, exist_ok=True)
    with journal.open("a") as file:
        file.write(f"\n{json.dumps(result._asdict())}")  # an interruption may have cut the previous line


def read_results(journal: Path) -> list[Result]:
    """Return the complete results in the journal, oldest first. A missing journal is empty."""
    results = []
    for line in journal.read_text().splitlines() if journal.exists() else ():
        with suppress(json.JSONDecodeError):
            results.append(Result(**json.loads(line)))
    return results
