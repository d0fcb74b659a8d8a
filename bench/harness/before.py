"""Runs an earlier commit of Ottla as an extra contender, to show a change's effect in one run."""

import subprocess
import sys
from collections.abc import Iterable, Iterator
from dataclasses import replace
from pathlib import Path

from bench.harness.contenders import BUILT, Contender
from bench.harness.figures import shown
from bench.harness.nodes import ROOT
from bench.harness.results import OURS, Row, main_figures
from bench.reports.standings import NOISE

BEFORE = "Ottla, before"


class Before(Contender):
    """A contender that runs the current benchmarks on another checkout's nodes, clients and tools."""

    title = BEFORE

    def __init__(self, directory: Path, scale: float, checkout: Path) -> None:
        super().__init__(directory, scale)
        self.checkout = checkout


def check_out(commit: str) -> Path:
    """Export a commit's sources, compile them if the commit supports it, and return the directory.

    Exits if Git can't find the commit.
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

    # Otherwise the first startup would be slow.
    _run(checkout, sys.executable, "-m", "compileall", "-q", "src")
    for tool, folder in (("compile", "build/compiled"), ("compile_wide", "build/wide")):
        if (checkout / f"tools/{tool}.py").exists():
            _run(checkout, "env", "PYTHONPATH=src", sys.executable, "-m", f"tools.{tool}", folder)
    return checkout


def _run(directory: Path, *command: str) -> str:
    return subprocess.run(command, cwd=directory, capture_output=True, text=True, check=True).stdout


def slower(rows: Iterable[Row]) -> Iterator[str]:
    """Yield a description of each main figure that has regressed by more than the noise."""
    for row in main_figures(rows):
        cost = row.cost_beside(BEFORE)
        if cost is not None and cost > NOISE:
            before, now = (f"{shown(row.by[title].median)} {row.figure.unit}" for title in (BEFORE, OURS))
            yield f"{row.case}, {row.figure.name}: {now} instead of {before}"


def without_before(rows: Iterable[Row]) -> list[Row]:
    return [replace(row, by={title: row.by[title] for title in row.by if title != BEFORE}) for row in rows]
