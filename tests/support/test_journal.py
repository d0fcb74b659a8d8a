"""A run with a journal continues with the tests that have not passed, and its page names all others."""

import subprocess
import sys

import pytest
from tools.docs.results import page
from tools.journal import Result, read_results

from tests.support.paths import ROOT

pytestmark = pytest.mark.integration

_TESTS = """
import os, pytest

@pytest.fixture
def broken_teardown():
    yield
    raise OSError

def test_passes(record_property): record_property("Start", "3 s")
def test_is_skipped(): pytest.skip("no engine")
def test_is_fixed(): assert os.path.exists("fix")
def test_fails_late(broken_teardown): pass
def test_crashes(): os._exit(1)
"""


@pytest.fixture(scope="module")
def attempts(tmp_path_factory: pytest.TempPathFactory) -> list[Result]:
    """The journal after a run, a fix and a second run."""
    directory = tmp_path_factory.mktemp("journal")
    (directory / "tests").mkdir()
    (directory / "tests/test_it.py").write_text(_TESTS)
    command = [sys.executable, "-m", "pytest", "-n1", "-p", "tests.support.journal", "--journal=journal"]
    for _ in range(2):
        subprocess.run(command, cwd=directory, env={"PYTHONPATH": str(ROOT)})
        (directory / "fix").touch()
        with (directory / "journal").open("a") as journal:
            journal.write('\n{"test": "cut by a power lo')
    return read_results(directory / "journal")


def test_a_test_that_has_passed_is_not_repeated(attempts: list[Result]) -> None:
    assert sum(attempt.test.endswith("test_passes") for attempt in attempts) == 1


@pytest.mark.parametrize(
    "expected",
    [
        "2 passed, 2 failed, 1 skipped",
        "Start: 3 s",
        "test_is_skipped`: no engine",
        "continued\n\n- `tests/test_it.py::test_is_fixed`",
        "Failed tests\n\n- `tests/test_it.py::test_crashes`\n- `tests/test_it.py::test_fails_late`",
    ],
)
def test_the_page_has_the_last_result_of_each_test(attempts: list[Result], expected: str) -> None:
    assert expected in page(attempts)
