"""A pytest plugin that selects which test suites run, and gives each test a time limit.

- Quick tests need only Python. They run by default.
- Integration tests (`--integration`) use Apache Kafka or other clients, or start many processes.
- Slow tests (`--slow`, which runs all three suites) take a long time.

If the command line names files or directories, both their quick and integration tests run. A test that needs
a missing tool is skipped, or fails the run if OTTLA_REQUIRE_ALL is set.
"""

import gc
import importlib.util
import os
import shutil
import signal
import subprocess
import tempfile
from collections import Counter
from collections.abc import Callable, Generator, Iterator
from contextlib import ExitStack
from enum import Enum
from functools import cache
from pathlib import Path
from random import Random

import pytest
from hypothesis import HealthCheck, settings
from tools.progress import progress
from tools.shards import INTEGRATION, NIGHTLY, Shards, shard_of

from tests.docs.engine import ENGINE, missing_docker, missing_kubernetes
from tests.support import postgres
from tests.support.environment import isolated
from tests.support.oracle.apache_kafka import LATEST, jars
from tests.support.paths import FRAMEWORKS, ROOT
from tests.support.released import missing_release
from tests.support.seeded import EFFORT
from tests.support.wide_build import wide_build

pytest_plugins = ["tests.support.journal", "tests.support.worker_loops"]
# Failed assertions in these modules show their values. Several folders import them, in any order.
_AVAILABILITY_MODULES = ("case", "full_disks", "hanging_disks", "lost_nodes", "silent_brokers")
pytest.register_assert_rewrite(*(f"tests.sim.availability.{module}" for module in _AVAILABILITY_MODULES))

_TESTS = ROOT / "tests"
_INTEGRATION_FOLDERS = (_TESTS / "system", _TESTS / "docs", _TESTS / "cli/kafka")
"""In other folders, integration tests have the mark `integration` or `needs`."""
_NODE_MODULES = _TESTS / "system/clients/node/node_modules"
_OWN_CHECKS = {"docker": missing_docker, "kubernetes": missing_kubernetes, "release": missing_release}
_MADE = {"wine": ROOT / "build/wine/complete", "frameworks": FRAMEWORKS / "frameworks"}
_LOADING = ExitStack()


class Suite(Enum):
    """A set of tests. The value is the time limit of one test with its fixtures, in seconds.

    A limit only ends a test that hangs. Quick tests must also pass on an eighth of a core.
    """

    QUICK = 600
    INTEGRATION = 420
    SLOW = 1200 * EFFORT


@pytest.fixture(scope="session", autouse=True)
def _own_temporary_directory(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Keep files of tests out of the system's temporary directory, and their state out of the home."""
    tmp_path_factory.getbasetemp()  # pytest's own directory stays where it is
    with (
        tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as path,
        pytest.MonkeyPatch.context() as patch,
    ):
        patch.setenv("TMPDIR", path)
        patch.setenv("OTTLA_STATE_DIR", f"{path}/ottla-state")
        patch.setenv("DOCKER_HOST", ENGINE)
        patch.setattr(tempfile, "tempdir", path)
        yield


@pytest.fixture(scope="module", autouse=True)
def _few_open_files() -> Iterator[None]:
    """Report a leak before it breaks an unrelated test: many users may open only 1,024 files."""
    yield
    if len(list(Path("/dev/fd").iterdir())) > 300:
        gc.collect()  # the files of unreachable objects are no leak
    descriptors = list(Path("/dev/fd").iterdir())
    assert len(descriptors) < 600, Counter(str(path.resolve().parent) for path in descriptors).most_common(9)


@pytest.fixture
def restart_time_limit() -> Callable[[], object]:
    """A function that gives each step of a long test the whole time limit."""
    limit_s, _ = signal.getitimer(signal.ITIMER_REAL)  # the timer of pytest-timeout
    return lambda: signal.setitimer(signal.ITIMER_REAL, limit_s)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--integration", action="store_true", help="run the integration tests, not the quick ones"
    )
    parser.addoption("--slow", action="store_true", help="run all tests, including the slow ones")
    parser.addoption("--shard", help="only run the test files in this shard of tools/shards.py")
    parser.addoption("--timeout-factor", type=float, default=1, help="multiply the time limits of tests")
    parser.addoption(
        "--seeds", default=f"1-{4 * EFFORT}", help="seeds of the random directories, such as 17 or 31-60"
    )


def pytest_configure(config: pytest.Config) -> None:
    if (shard := config.getoption("--shard")) and shard not in _shards(config):
        raise pytest.UsageError(f"Unknown shard '{shard}'. Choose one of: {', '.join(_shards(config))}")
    environment = isolated(os.environ)
    os.environ.clear()
    os.environ.update(environment)
    gc.set_threshold(20_000)  # imports and simulations would spend much of their time on collections
    examples = 40 * EFFORT
    # Tests must not fail on a busy machine.
    settings.register_profile(
        "ottla", max_examples=examples, deadline=None, suppress_health_check=[HealthCheck.too_slow]
    )
    settings.load_profile("ottla")
    if not config.getoption("--slow"):
        # Hypothesis parses all of Ottla for constants to use in examples. That takes seconds in each worker.
        patch = pytest.MonkeyPatch()
        patch.setattr("hypothesis.internal.conjecture.providers.is_local_module_file", lambda _: False)
    # `nohup` and `&` ignore these signals. The processes of tests would inherit that, but not a handler.
    for number in (signal.SIGHUP, signal.SIGINT):
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, lambda *_: None)
    config.addinivalue_line(
        "markers",
        "needs(*tools): run only if these tools are installed"
        " (kafka, kafka-VERSION, peer-NAME, release, wide,"
        " java, kcat, go, node, docker, kubernetes, frameworks, krb5kdc, prometheus, gssapi, rocksdict)",
    )
    config.addinivalue_line("markers", "integration: run by `make integration`, not by `make test`")
    config.addinivalue_line("markers", "slow: takes long, run only by `make nightly`")
    config.addinivalue_line("markers", "alone: `make nightly` runs no other test at the same time")


def pytest_sessionstart(session: pytest.Session) -> None:
    if session.config.getoption("numprocesses", None):  # xdist prints nothing while its workers collect
        _LOADING.enter_context(progress("Loading the tests"))
        session.config.add_cleanup(_LOADING.close)


def pytest_runtest_logstart() -> None:
    _LOADING.close()


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    if collection_path in _INTEGRATION_FOLDERS and Suite.INTEGRATION not in _selected_suites(config):
        return True
    if (shard := config.getoption("--shard")) and collection_path.is_file():
        return shard_of(str(collection_path.relative_to(ROOT)), _shards(config)) != shard or None
    return None


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(
    collector: pytest.Collector,
) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    """Let each worker import the files in another order, so that it finds the bytecode of the others."""
    report = yield
    if isinstance(collector, pytest.Directory) and (worker := os.environ.get("PYTEST_XDIST_WORKER")):
        Random(worker).shuffle(report.result)
    return report


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    selected = _selected_suites(config)
    items[:] = [item for item in items if _suite(item) in selected]
    items.sort(key=lambda item: item.path)  # all workers must have the same order
    for item in items:
        item.add_marker(pytest.mark.timeout(_suite(item).value * config.getoption("--timeout-factor")))
        needs = (need for marker in item.iter_markers("needs") for need in marker.args)
        for reason in filter(None, map(_why_missing, needs)):
            if os.environ.get("OTTLA_REQUIRE_ALL"):
                raise pytest.UsageError(f"{item.nodeid} can't run: {reason}")
            item.add_marker(pytest.mark.skip(reason=reason))


def pytest_collection_finish() -> None:
    gc.freeze()  # the test modules never become garbage


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, exitstatus: int) -> None:
    if exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED and not terminalreporter.config.getoption("--slow"):
        terminalreporter.write_line("No test was selected. Tests that are marked `slow` need `make nightly`.")
    reasons = Counter(
        report.longrepr[2].removeprefix("Skipped: ")
        for report in terminalreporter.stats.get("skipped", [])
        if isinstance(report.longrepr, tuple)
    )
    for reason, count in sorted(reasons.items()):
        terminalreporter.write_line(f"{count} left out: {reason}")


def _selected_suites(config: pytest.Config) -> set[Suite]:
    if config.getoption("--slow"):
        return set(Suite)
    if _TESTS not in [Path(argument).absolute() for argument in config.args]:
        return {Suite.QUICK, Suite.INTEGRATION}
    return {Suite.INTEGRATION if config.getoption("--integration") else Suite.QUICK}


def _shards(config: pytest.Config) -> Shards:
    return NIGHTLY if config.getoption("--slow") else INTEGRATION


def _suite(item: pytest.Item) -> Suite:
    marks = {mark.name for mark in item.iter_markers()}
    if "slow" in marks:
        return Suite.SLOW
    if marks & {"integration", "needs"} or _is_in_integration_folder(item.path):
        return Suite.INTEGRATION
    return Suite.QUICK


@cache
def _is_in_integration_folder(path: Path) -> bool:
    return any(path.is_relative_to(folder) for folder in _INTEGRATION_FOLDERS)


@cache
def _why_missing(need: str) -> str | None:
    """Return why the tool `need` can't be used on this machine, or None."""
    if need.startswith("kafka"):
        version = need.removeprefix("kafka").lstrip("-") or LATEST
        return _why_missing("java") or _why_not_made(jars(version) / "complete")
    if need in postgres.FINDERS:
        return None if postgres.FINDERS[need]() else f"{need} is not installed"
    if need in _OWN_CHECKS:
        return _OWN_CHECKS[need]()
    if need in ("gssapi", "rocksdict"):
        return None if importlib.util.find_spec(need) else f"the Python package {need} is not installed"
    if need.startswith("peer-"):
        return _why_missing("java") or _why_not_made(ROOT / "build/peers" / need[5:] / "complete")
    if need.startswith("python3"):  # pyenv has commands for versions that are not active
        is_installed = shutil.which(need) and not subprocess.run([need, "-V"], capture_output=True).returncode
        return None if is_installed else f"{need} is not installed"
    if need == "wide":
        return None if wide_build().exists() else "`make wide` was not run for these sources"
    if need in _MADE:
        return _why_not_made(_MADE[need])
    if shutil.which(need) is None:
        return f"{need} is not installed"
    return _why_not_made(_NODE_MODULES / "complete") if need == "node" else None


def _why_not_made(target: Path) -> str | None:
    return None if target.exists() else f"`make {target.relative_to(ROOT)}` was not run"
