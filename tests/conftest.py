"""Select the tests of a run: quick ones by default, others on request. The last lines list what was skipped.

Integration tests compare Ottla with Apache Kafka, run clients in other languages, or start many processes.
Tests that need a tool which the machine lacks are skipped, or fail if OTTLA_REQUIRE_ALL is set.
"""

import importlib.util
import os
import shutil
import tempfile
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest
from hypothesis import settings

from tests.docs.engine import missing_docker
from tests.support.oracle.apache_kafka import LATEST, jars
from tests.support.paths import ROOT

NODE_MODULES = ROOT / "tests/system/clients/node/node_modules"
FRAMEWORKS = ROOT / "build/frameworks"
REQUIRE_ALL = bool(os.environ.get("OTTLA_REQUIRE_ALL"))

INTEGRATION = ("system", "docs", "testing", "cli/kafka")
"""Folders of integration tests, except those marked `quick`. Others are marked `integration` or `needs`."""

settings.register_profile("ottla", deadline=None)  # tests must not fail on a busy machine
settings.load_profile("ottla")


@pytest.fixture(scope="session", autouse=True)
def _own_temporary_directory(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Keep files of tests, such as the default state of applications, out of the system's directory."""
    tmp_path_factory.getbasetemp()  # pytest's own directory stays where it is
    with (
        tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as path,
        pytest.MonkeyPatch.context() as patch,
    ):
        patch.setenv("TMPDIR", path)
        patch.setattr(tempfile, "tempdir", path)
        yield


def _missing(need: str) -> str | None:
    """Return why the tool `need` can't be used on this machine, or None."""
    if need.startswith("kafka"):
        if shutil.which("java") is None:
            return "Java is not installed"
        version = need.removeprefix("kafka").lstrip("-") or LATEST
        is_complete = (jars(version) / "complete").exists()
        return None if is_complete else f"`make build/kafka/{version}/complete` was not run"
    if need == "docker":
        return missing_docker()
    if need == "gssapi":
        is_installed = importlib.util.find_spec(need) is not None
        return None if is_installed else "`make .venv/kerberos` was not run"
    if need == "rocksdict":
        return None if importlib.util.find_spec(need) is not None else "`make .venv/test` was not run"
    if need == "frameworks":
        return None if (FRAMEWORKS / need).exists() else "`make build/frameworks/frameworks` was not run"
    if need == "node" and shutil.which(need):
        return (
            None
            if (NODE_MODULES / "complete").exists()
            else "`make integration` installs the clients in JavaScript"
        )
    return None if shutil.which(need) else f"{need} is not installed"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--integration", action="store_true", help="run the integration tests, not the quick ones"
    )
    parser.addoption("--proof", action="store_true", help="run the long proofs too")
    parser.addoption(
        "--seeds", default="1-30", help="seeds of the random directories, such as 17 or 31-60 (default: 1-30)"
    )


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers",
        "needs(*tools): run only if these tools are installed"
        " (kafka, kafka-VERSION, java, kcat, go, node, docker, frameworks, krb5kdc, gssapi, rocksdict)",
    )
    config.addinivalue_line("markers", "integration: run by `make integration`, not by `make test`")
    config.addinivalue_line("markers", "quick: run by `make test`, though other tests of the folder are not")
    config.addinivalue_line("markers", "proof: takes long, run only by `make proof`")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    for item in items:
        reason = _left_out(config, item)
        if reason is not None:
            item.add_marker(pytest.mark.skip(reason=reason))
            continue
        for marker in item.iter_markers("needs"):
            for need in marker.args:
                missing = _missing(need)
                if missing and REQUIRE_ALL:
                    raise pytest.UsageError(f"{item.nodeid} can't run: {missing}")
                if missing:
                    item.add_marker(pytest.mark.skip(reason=f"left out: {missing}"))


def _left_out(config: pytest.Config, item: pytest.Item) -> str | None:
    """Return why `item` is skipped, or None. Long proofs are skipped even if the command line names them."""
    if config.getoption("--proof"):
        return None
    if item.get_closest_marker("proof"):
        return "long proofs, run by `make proof`"
    if [Path(argument).absolute() for argument in config.args] != [ROOT / "tests"]:
        return None
    is_integration = _is_integration(item)
    if is_integration == config.getoption("--integration"):
        return None
    return (
        "integration tests, run by `make integration`"
        if is_integration
        else "quick tests, run by `make test`"
    )


def _is_integration(item: pytest.Item) -> bool:
    marks = {mark.name for mark in item.iter_markers()}
    is_in_folder = any(item.path.is_relative_to(ROOT / "tests" / folder) for folder in INTEGRATION)
    return bool(marks & {"integration", "needs"}) or (is_in_folder and "quick" not in marks)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    reasons = Counter(
        report.longrepr[2].removeprefix("Skipped: ")
        for report in terminalreporter.stats.get("skipped", [])
        if isinstance(report.longrepr, tuple)
    )
    for reason, count in sorted(reasons.items()):
        terminalreporter.write_line(f"{count} left out: {reason.removeprefix('left out: ')}")
