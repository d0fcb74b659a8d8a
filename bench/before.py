"""Ottla at an earlier commit, as one more contender. It shows in one run what a change has gained or lost."""

import subprocess
import sys
from collections.abc import Iterable, Iterator
from dataclasses import replace
from pathlib import Path

from bench.contenders import BUILT, Contender
from bench.figures import shown
from bench.nodes import ROOT
from bench.results import OURS, Row, main_figures
from bench.standings import NOISE

BEFORE = "Ottla, before"


class Before(Contender):
    """The nodes, clients, workers and tools of another checkout. The benchmarks are those of this one."""

    title = BEFORE

    def __init__(self, directory: Path, scale: float, checkout: Path) -> None:
        super().__init__(directory, scale)
        self.checkout = checkout


def check_out(commit: str) -> Path:
    """Return a folder with the sources of a commit, compiled if it has such modules.

    Exits if Git doesn't know the commit.
    """
    try:
        name = _run(ROOT, "git", "rev-parse", "--verify", f"{commit}^{{commit}}").strip()
    except subprocess.CalledProcessError:
        sys.exit(f"error: Git doesn't know the commit {commit}. `git log --oneline` lists the commits.")
    checkout = BUILT / "before" / name
    checkout.mkdir(parents=True, exist_ok=True)
    _run(ROOT, "git", "archive", f"--output={checkout}/sources.tar", name, "bin", "src", "tools")
    _run(checkout, "tar", "-xf", "sources.tar")
    _run(checkout, "ln", "-sfn", sys.prefix, ".venv")
    _run(checkout, sys.executable, "-m", "compileall", "-q", "src")  # or its first start would be slow
    if (checkout / "tools/compile.py").exists():
        _run(checkout, "env", "PYTHONPATH=src", sys.executable, "-m", "tools.compile", "build/compiled")
    return checkout


def _run(folder: Path, *command: str) -> str:
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True).stdout


def slower(rows: Iterable[Row]) -> Iterator[str]:
    """Describe each main figure that has become worse by more than the noise."""
    for row in main_figures(rows):
        cost = row.cost_beside(BEFORE)
        if cost is not None and cost > NOISE:
            before, now = (f"{shown(row.by[title].median)} {row.figure.unit}" for title in (BEFORE, OURS))
            yield f"{row.case}, {row.figure.name}: {now} instead of {before}"


def without_before(rows: Iterable[Row]) -> list[Row]:
    return [replace(row, by={title: row.by[title] for title in row.by if title != BEFORE}) for row in rows]
