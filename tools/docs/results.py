"""Writes the test results page. Fails if a test has failed, unless a later commit has fixed it.

`python -m tools.docs.results JOURNAL START` reports one run. START is a file that was touched when the run
last started or continued. `python -m tools.docs.results DIRECTORY` merges the journals of the nightly shards.
"""

import os
import platform
import re
import subprocess
import sys
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

from tools.journal import Result, read_results
from tools.shards import EVERY_NIGHT

_ROOT = Path(__file__).parents[2]
_PAGE = _ROOT / "build/test-results.md"
_FIXES = "Fixes: "
_SUBJECTS = {
    "bench/tests": "The benchmarks and budgets, and a node's pauses and memory as its data grows",
    "tests/backup": "Backups, restores and standby sites",
    "tests/cli": "Ottla's commands, and its Kafka tools compared with the originals",
    "tests/client": "The Python client, with Ottla and with Apache Kafka",
    "tests/connect": "Connect's tasks, converters, transformations and connectors",
    "tests/docs": "The commands on these pages",
    "tests/docs/test_docker.py": "The image, and the README's cluster in Docker",
    "tests/docs/test_docker_data.py": "A node's data in Docker, when its container or its image is replaced",
    "tests/docs/test_docker_production.py": "The production setup for Docker",
    "tests/docs/test_kubernetes.py": "The Helm chart on Kubernetes",
    "tests/docs/test_minimal_debian.py": "The README's commands on a minimal Debian",
    "tests/docs/test_packages.py": "The README's examples, run from the source archive and the wheel",
    "tests/protocol": "Every message in every version, and record batches",
    "tests/server": "Logs, replication, the quorum and the coordinators, including randomized tests",
    "tests/sim": "Simulated clusters with crashes, power cuts, failing disks and broken networks",
    "tests/sim/test_planted_bugs.py": "Deliberately planted bugs, which the simulation must find",
    "tests/streams": "Streams compared with Kafka Streams, with and without failures",
    "tests/system/availability": "Client failover when a real broker loses its power, network or disk",
    "tests/system/chaos": "Real nodes that are killed, paused and disconnected under load",
    "tests/system/clients": "Client libraries in other languages, and frameworks",
    "tests/system/connect": "Real Connect workers, during failures and alongside Java's worker",
    "tests/system/connectors": "Connectors with PostgreSQL, MariaDB, Mosquitto, HAPI and an S3 server",
    "tests/system/console": "The console in a browser",
    "tests/system/differential": "Ottla's responses compared with Apache Kafka's",
    "tests/system/e2e": "Real clusters: failover, exactly-once processing, security and overload",
    "tests/system/fuzz": "Malformed and extreme requests, which must not affect other clients",
    "tests/system/hospital": "The example hospital's failure scenarios and patient erasure",
    "tests/system/interchange": "Mixed clusters and data directories shared with Apache Kafka",
    "tests/system/monitoring": "Every alert, triggered in a real Prometheus",
    "tests/system/ports": "Denial-of-service attacks on every kind of port",
    "tests/system/tiering": "Tiered storage, including S3 and mixed clusters with Apache Kafka",
    "tests/system/upgrade": "Data that earlier releases have stored, opened after an upgrade",
    "tests/system/windows": "Applications and commands on Python for Windows, under Wine",
    "tests": "All other tests",
}
"""The table's rows, by path. Each test is counted under the most specific path that contains it."""


class Change(NamedTuple):
    """A commit that was made after the run began."""

    commit: str
    fixes: Sequence[str]
    """The test ids from the `Fixes: ID` lines in the commit message."""


def page(attempts: Sequence[Result], changes: Sequence[Change]) -> str:
    """Return the page for the results in a journal."""
    final = counted(attempts, changes)
    figures = [_measurement(name, value) for result in final for name, value in result.figures.items()]
    failed = [f"`{result.test}`" for result in final if result.outcome == "failed"]
    skipped = [f"`{result.test}`: {result.skip_reason}" for result in final if result.outcome == "skipped"]
    lines = [
        *_summary(attempts, final),
        *_table(final, _minutes_by_path(attempts)),
        *_section("Measurements", sorted(figures)),
        *_section("Failed tests", sorted(failed)),
        *_section("Skipped tests", sorted(skipped)),
    ]
    return "\n".join(lines) + "\n"


def counted(attempts: Iterable[Result], changes: Iterable[Change]) -> list[Result]:
    """Return each test's final result. A failed test remains failed unless a commit says that it fixes it."""
    fixed = {test for change in changes for test in change.fixes}
    final: dict[str, Result] = {}
    for attempt in attempts:
        known = final.get(attempt.test)
        if known is None or known.outcome != "failed" or attempt.test in fixed:
            final[attempt.test] = attempt
    return list(final.values())


def without_removed(attempts: Sequence[Result], changes: Iterable[Change], start_s: float) -> list[Result]:
    """Drop the results of tests that were renamed or removed.

    We assume that a test is gone if it hasn't passed and hasn't run since the Unix time `start_s`. A failed
    test is kept until a commit fixes it, so that removing the test can't hide the failure.
    """
    fixed = {test for change in changes for test in change.fixes}
    kept = {attempt.test for attempt in attempts if attempt.outcome == "passed" or attempt.ended_s > start_s}
    kept |= {attempt.test for attempt in attempts if attempt.outcome == "failed"} - fixed
    return [attempt for attempt in attempts if attempt.test in kept]


def _measurement(name: str, value: object) -> str:
    """Format a measurement such as "412 to 488 ms", rounding numbers from 100 up to two digits."""
    text = re.sub(r"(?<![\d.])\d{3,}(\.\d+)?", lambda number: _rounded(float(number[0])), str(value))
    return f"{name}: {text}"


def _rounded(value: float, *, decimals: int = 0) -> str:
    """Format a value with two significant digits, or with `decimals` places if it is below 10."""
    return f"{value:.{decimals}f}" if value < 10 else f"{float(f'{value:.2g}'):,.0f}"


def _summary(attempts: Sequence[Result], final: Sequence[Result]) -> Iterator[str]:
    outcomes = Counter(result.outcome for result in final)
    first, last = attempts[0].commit, attempts[-1].commit
    images = sorted({result.images for result in final if result.images})
    yield "# Test results\n"
    yield "`make nightly` runs all tests and generates this page."
    yield "A test that fails counts as failed until a commit fixes it, even if it passes when it is rerun.\n"
    yield "- **Result:** " + ", ".join(
        f"{outcomes[name]:,} {name}" for name in ("passed", "failed", "skipped")
    )
    yield f"- **Date:** {datetime.fromtimestamp(attempts[0].ended_s, UTC):%Y-%m-%d}"
    yield f"- **Commit:** `{first}`" if first == last else f"- **Commits:** `{first}` to `{last}`"
    if shards := sorted({result.shard for result in final if result.shard}):
        yield f"- **Shards:** {', '.join(shards)}. The duration below is their total"
    yield f"- **Container images:** {'; '.join(images) or 'none'}"
    yield f"- **Python:** {', '.join(sorted({result.python for result in final}))}"
    yield f"- **Machine:** {platform.system()} on {platform.machine()}, {os.cpu_count()} cores"
    yield f"- **Duration:** {_rounded(sum(_minutes_by_path(attempts).values()))} minutes"


def _minutes_by_path(attempts: Iterable[Result]) -> dict[str, float]:
    """Return the elapsed minutes for each path. Tests that ran in parallel split that time equally."""
    events: list[tuple[str, float, int, str]] = []
    for result in attempts:
        path = _path_of(result)
        started_s = result.ended_s - result.duration_s
        events += [(result.shard, started_s, 1, path), (result.shard, result.ended_s, -1, path)]
    minutes = dict.fromkeys(_SUBJECTS, 0.0)
    running = Counter[str]()
    # Sorting by shard first keeps tests on different machines from sharing their time.
    for (_, time_s, change, path), (_, next_s, _, _) in pairwise(sorted(events)):
        running[path] += change
        sharing = list(running.elements())
        for sharer in sharing:
            minutes[sharer] += (next_s - time_s) / 60 / len(sharing)
    return minutes


def _path_of(result: Result) -> str:
    return max((path for path in _SUBJECTS if result.test.startswith((f"{path}/", f"{path}::"))), key=len)


def _table(results: Iterable[Result], minutes: dict[str, float]) -> Iterator[str]:
    """Yield the table's lines, omitting subjects whose tests were all skipped."""
    outcomes = defaultdict[str, Counter[str]](Counter)
    for result in results:
        outcomes[_path_of(result)][result.outcome] += 1
    yield "\nTo rerun the tests in one row, pass its path, as in `make nightly ARGS=tests/system/chaos`."
    yield "When tests run in parallel, the elapsed time is divided among them.\n"
    yield "| Subject | Path | Passed | Failed | Skipped | Minutes |\n|---|---|--:|--:|--:|--:|"
    for path, subject in _SUBJECTS.items():
        passed, failed, skipped = (outcomes[path][name] for name in ("passed", "failed", "skipped"))
        if passed or failed:
            duration = _rounded(minutes[path], decimals=1)
            yield f"| {subject} | `{path}` | {passed:,} | {failed} | {skipped} | {duration} |"


def _section(title: str, items: Sequence[str]) -> Iterator[str]:
    if items:
        yield f"\n## {title}\n"
        yield from (f"- {item}" for item in items)


def changes_since(commit: str, checkout: Path) -> list[Change]:
    """Return the commits that were made in `checkout` after `commit`, oldest first."""
    command = ["git", "log", "-z", "--reverse", "--format=%h%n%b", f"{commit}..HEAD"]
    log = subprocess.run(command, cwd=checkout, capture_output=True, text=True, check=True).stdout
    return [
        Change(name, [line.removeprefix(_FIXES) for line in body if line.startswith(_FIXES)])
        for name, *body in map(str.splitlines, log.split("\0")[:-1])
    ]


def merge_journals(directory: Path) -> list[Result]:
    """Return the results of all shards, oldest first. Exits if a shard that runs every night is missing."""
    attempts = [result for journal in directory.glob("*.jsonl") for result in read_results(journal)]
    if missing := sorted(set(EVERY_NIGHT) - {result.shard for result in attempts}):
        sys.exit(f"The page was not written, because these shards didn't finish: {', '.join(missing)}")
    return sorted(attempts, key=lambda result: result.ended_s)


def main() -> None:
    source, *start = map(Path, sys.argv[1:])
    attempts = read_results(source) if start else merge_journals(source)
    changes = changes_since(attempts[0].commit, _ROOT)
    if start:
        attempts = without_removed(attempts, changes, start[0].stat().st_mtime)
    _PAGE.parent.mkdir(exist_ok=True)
    _PAGE.write_text(page(attempts, changes), encoding="utf-8")
    print("The results are in build/test-results.md.")
    if failed := sum(result.outcome == "failed" for result in counted(attempts, changes)):
        sys.exit(
            f"Failed tests: {failed}. Commit each fix with a line `{_FIXES}TEST_ID`. "
            "The next `make nightly` repeats only those tests."
        )


if __name__ == "__main__":
    main()
