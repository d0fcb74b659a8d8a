"""A test run's journal: a file with one line of JSON for each finished test."""

import json
from contextlib import suppress
from pathlib import Path
from typing import Literal, NamedTuple


class Result(NamedTuple):
    """The result of one attempt at a test."""

    test: str
    """The pytest node id."""
    outcome: Literal["passed", "failed", "skipped"]
    skip_reason: str
    ended_s: float
    """Unix time."""
    duration_s: float
    commit: str
    python: str
    figures: dict[str, object]
    """The measurements that the test reported with pytest's `record_property`."""
    images: str = ""
    """The kind of container images that the run used, or empty if it didn't use containers."""
    shard: str = ""
    """The shard that ran the test on its own machine, or empty if the run wasn't split."""


def append_result(journal: Path, result: Result) -> None:
    """Append a result to the journal, creating the file if necessary."""
    journal.parent.mkdir(parents=True, exist_ok=True)
    with journal.open("a") as file:
        # Start a new line, in case an interruption truncated the last one.
        file.write(f"\n{json.dumps(result._asdict())}")


def read_results(journal: Path) -> list[Result]:
    """Return the journal's complete results, oldest first. A missing journal counts as empty."""
    results = []
    for line in journal.read_text().splitlines() if journal.exists() else ():
        with suppress(json.JSONDecodeError):
            results.append(Result(**json.loads(line)))
    return results
