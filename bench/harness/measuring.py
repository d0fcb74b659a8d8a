"""Run benchmarks with all contenders that are available on this machine."""

import os
import platform
import re
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path

from tests.support import postgres
from tests.support.paths import FRAMEWORKS, ROOT

from bench.cases.case import BOTH, EVERY_BUILD, Case
from bench.harness.before import Before
from bench.harness.comparison import Comparison
from bench.harness.contenders import Contender, build
from bench.harness.results import FASTSTREAM, KCAT, POSTGRES, QUIX, Results
from bench.reports.table import table
from ottla.host.system_calls import raise_open_files_limit


def measure(
    sections: dict[str, list[Case]],
    *,
    repetitions: int,
    scale: float,
    command: str,
    keep: Path,
    before: Path | None,
) -> Results:
    """Measure all sections. After each section, print its table and write the results to the file `keep`.

    `before` is an earlier checkout of Ottla to compare against.
    """
    began_s = time.monotonic()
    build()
    raise_open_files_limit()  # the load generator inherits it, and opens thousands of connections

    with tempfile.TemporaryDirectory(prefix="bench-") as name, ExitStack() as stack:
        directory = Path(name)
        results = Results(
            date=f"{datetime.now(UTC):%Y-%m-%d}",
            commit=_commit(),
            machine=_machine(),
            command=command,
            repetitions=repetitions,
            absent=absent_peers(),
        )

        present = [
            kind(directory / kind.title, scale) for kind in EVERY_BUILD if kind.title not in results.absent
        ]
        if before is not None:
            present.insert(1, Before(directory / "before", scale, before))
        for contender in present:
            stack.callback(contender.close)

        for section, cases in sections.items():
            possible = [case for case in cases if not {case.library, case.needs} & results.absent.keys()]
            _section(section, possible, present, results)
            results.duration_s = time.monotonic() - began_s
            results.write(keep)

    return results


def absent_peers() -> dict[str, str]:
    """Return the reason why each unavailable peer can't run on this machine, by title."""
    absent = {kind.title: reason for kind in BOTH if (reason := kind.prepare())}
    if not (FRAMEWORKS / "frameworks").exists():
        absent[QUIX] = absent[FASTSTREAM] = "it is not installed: run `make build/frameworks/frameworks`"
    if postgres.programs() is None:
        absent[POSTGRES] = "it is not installed"
    if shutil.which("kcat") is None:
        absent[KCAT] = "it is not installed"
    return absent


def _section(section: str, cases: Sequence[Case], contenders: Sequence[Contender], results: Results) -> None:
    comparison = Comparison(cases, contenders, results.repetitions)
    comparison.run(_show_progress)
    for contender in contenders:
        contender.tidy()

    rows = comparison.rows(section)
    if rows:
        print(table(rows), end="\n\n", flush=True)
    results.rows += rows
    results.failed |= comparison.failed


def _show_progress(text: str) -> None:
    """Update the progress line on a terminal, or print a timestamped line if stderr is redirected."""
    if sys.stderr.isatty():
        print(f"\r\x1b[K{text}", end="", file=sys.stderr, flush=True)
    elif text:
        print(time.strftime("%X"), text, file=sys.stderr, flush=True)


def _commit() -> str:
    """Return the checkout's commit, followed by `-dirty` if there are uncommitted changes."""
    command = "git describe --always --dirty --exclude='*'"
    found = subprocess.run(command, shell=True, cwd=ROOT, capture_output=True, text=True, check=False)
    return found.stdout.strip() or "unknown"


def _machine() -> str:
    """Describe the machine. A high load average means that other processes influenced the results."""
    names = re.findall(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    memory_gb = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 1e9
    return (
        f"{os.cpu_count()} x {names[0] if names else platform.machine()}, {memory_gb:.0f} GB, "
        f"load {os.getloadavg()[0]:.1f}, Linux {platform.release()}, Python {platform.python_version()}"
        f" {'with' if is_optimized() else 'without'} PGO"
    )


def is_optimized() -> bool:
    """Return whether this Python was built with profile-guided optimization, which saves about 12 %."""
    return "--enable-optimizations" in (sysconfig.get_config_var("CONFIG_ARGS") or "")
