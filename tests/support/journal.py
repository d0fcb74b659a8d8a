"""A pytest plugin that records each result in a file, so that a long run can resume after an interruption.

With `--journal FILE`, tests that have already passed are not run again, except for those under an `--again`
path that passed on another commit. `tools/docs/results.py` generates the results page from the file.
"""

import os
import platform
import subprocess
import time
from pathlib import Path
from typing import Any

import pytest
from tools.journal import Result, append_result, read_results

_PROGRESS_INTERVAL_S = 60


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--journal", type=Path, help="record results in this file, and leave out passed tests")
    parser.addoption("--again", action="append", default=[], help="repeat these tests after a new commit")


def pytest_configure(config: pytest.Config) -> None:
    if hasattr(config, "workerinput"):  # a worker of xdist
        config.pluginmanager.register(_Selector(config.workerinput.get("passed", set())))
    elif path := config.getoption("--journal"):
        commit, again = _commit_of(config.rootpath), tuple(config.getoption("--again"))
        last = {result.test: result for result in read_results(path)}
        passed = {
            test
            for test, result in last.items()
            if result.outcome == "passed" and (result.commit == commit or not test.startswith(again))
        }
        config.pluginmanager.register(_Selector(passed))
        config.pluginmanager.register(_Recorder(path, config, commit))


class _Selector:
    """Leaves out the tests that passed before this run."""

    def __init__(self, passed: set[str]) -> None:
        self._passed = passed

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node: Any) -> None:
        node.workerinput["passed"] = self._passed  # all workers must collect the same tests

    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        items[:] = [item for item in items if item.nodeid not in self._passed]

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if self._passed and session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
            session.exitstatus = pytest.ExitCode.OK


class _Recorder:
    """Appends the result of each finished test to the journal, and prints the progress."""

    def __init__(self, path: Path, config: pytest.Config, commit: str) -> None:
        self._path = path
        self._config = config
        self._commit = commit
        self._reports: dict[str, list[pytest.TestReport]] = {}
        self._finished = 0
        self._is_complete = True
        self._started_s = self._printed_s = time.monotonic()

    def pytest_sessionstart(self, session: pytest.Session) -> None:
        self._session = session

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._reports.setdefault(report.nodeid, []).append(report)
        if report.when not in ("setup", "call"):  # the teardown, or the crash of a worker
            append_result(self._path, self._result_of(self._reports.pop(report.nodeid)))
            self._finished += 1
        if report.failed:  # pytest's own summary may be hours away
            self._print(f"FAILED {report.nodeid}\n{report.longreprtext}")
        if (now_s := time.monotonic()) - self._printed_s >= _PROGRESS_INTERVAL_S:
            self._printed_s = now_s
            self._print(
                f"{self._finished:,} of {self._session.testscollected:,} tests"
                f" after {(now_s - self._started_s) / 60:.0f} min, {self._session.testsfailed} failed"
            )

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        self._is_complete &= not report.failed

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        """Keep the exit code 1 for runs in which each test has a result."""
        is_complete = self._is_complete and 0 < session.testscollected <= self._finished
        if session.exitstatus == pytest.ExitCode.TESTS_FAILED and not is_complete:
            session.exitstatus = pytest.ExitCode.INTERRUPTED

    def _result_of(self, reports: list[pytest.TestReport]) -> Result:
        worst = max(reports, key=lambda report: (report.failed, report.skipped))
        return Result(
            test=worst.nodeid,
            outcome=worst.outcome,
            skip_reason=worst.longrepr[2].removeprefix("Skipped: ")
            if isinstance(worst.longrepr, tuple)
            else "",
            ended_s=time.time(),
            duration_s=sum(report.duration for report in reports),
            commit=self._commit,
            python=platform.python_version(),
            figures=dict(reports[-1].user_properties),
            images=os.environ.get("OTTLA_IMAGES", ""),
            shard=self._config.getoption("--shard", None) or "",
        )

    def _print(self, text: str) -> None:
        self._config.get_terminal_writer().write(f"\n{text}\n", flush=True)


def _commit_of(checkout: Path) -> str:
    command = "git rev-parse --short HEAD"
    found = subprocess.run(command, shell=True, cwd=checkout, capture_output=True, text=True)
    return found.stdout.strip() or "unknown"
