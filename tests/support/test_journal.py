"""Tests that a journalled run resumes with the tests that haven't passed, and that the results page lists all
the others."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from tools.docs.results import Change, changes_since, merge_journals, page, without_removed
from tools.journal import Result, append_result, read_results
from tools.shards import EVERY_NIGHT

from tests.support.paths import ROOT

pytestmark = [pytest.mark.integration, pytest.mark.needs("git")]

_TESTS = """
import os, pytest

@pytest.fixture
def broken_teardown():
    yield
    raise OSError

def test_passes(record_property): record_property("Start", "3 to 488 s")
def test_is_affected(): pass
def test_fails_by_chance(): assert os.path.exists("fix")
def test_is_skipped(): pytest.skip("no engine")
def test_is_fixed(): assert os.path.exists("fix")
def test_fails_late(broken_teardown): pass
def test_crashes(): os._exit(1)
"""


def commit(directory: Path, message: str) -> None:
    git = ["git", "-c", "user.name=Ana", "-c", "user.email=ana@example.org"]
    subprocess.run([*git, "commit", "--allow-empty", "-m", message], cwd=directory, check=True)


@pytest.fixture(scope="module")
def directory(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A checkout after a run, a fix and a second run."""
    directory = tmp_path_factory.mktemp("journal")
    (directory / "tests").mkdir()
    (directory / "tests/test_it.py").write_text(_TESTS)
    subprocess.run(["git", "init"], cwd=directory, check=True)
    command = [sys.executable, "-m", "pytest", "-n1", "-p", "tests.support.journal", "--journal=journal"]
    command.append("--again=tests/test_it.py::test_is_affected")
    environment = {"PYTHONPATH": str(ROOT), "PATH": os.environ["PATH"], "OTTLA_IMAGES": "substitutes"}
    for message in ("start", "a file was missing\n\nFixes: tests/test_it.py::test_is_fixed"):
        commit(directory, message)
        subprocess.run(command, cwd=directory, env=environment)
        (directory / "fix").touch()
        with (directory / "journal").open("a") as journal:
            journal.write('\n{"test": "cut by a power lo')
    return directory


@pytest.fixture
def attempts(directory: Path) -> list[Result]:
    return read_results(directory / "journal")


@pytest.fixture
def changes(directory: Path, attempts: list[Result]) -> list[Change]:
    return changes_since(attempts[0].commit, directory)


@pytest.mark.parametrize(("name", "runs"), [("test_passes", 1), ("test_is_affected", 2)])
def test_a_passed_test_is_rerun_only_on_request(attempts: list[Result], name: str, runs: int) -> None:
    assert sum(attempt.test.endswith(name) for attempt in attempts) == runs


@pytest.mark.parametrize(
    "expected",
    [
        "3 passed, 3 failed, 1 skipped",
        "Start: 3 to 490 s",
        "test_is_skipped`: no engine",
        "Failed tests\n\n- `tests/test_it.py::test_crashes`\n- `tests/test_it.py::test_fails_by_chance`",
    ],
)
def test_the_page_shows_each_test_result(
    attempts: list[Result], changes: list[Change], expected: str
) -> None:
    assert expected in page(attempts, changes)


def test_the_page_shows_the_commit_range(attempts: list[Result], changes: list[Change]) -> None:
    assert f"**Commits:** `{attempts[0].commit}` to `{changes[-1].commit}`\n" in page(attempts, changes)


def test_the_page_shows_a_single_commit_without_a_range(attempts: list[Result]) -> None:
    assert f"**Commit:** `{attempts[0].commit}`\n" in page(attempts[:1], [])


def test_the_page_shows_which_kind_of_images_were_used(attempts: list[Result]) -> None:
    assert "**Container images:** substitutes\n" in page(attempts, [])


def test_the_page_says_when_a_run_used_no_containers(attempts: list[Result]) -> None:
    assert "**Container images:** none\n" in page([attempts[0]._replace(images="")], [])


def test_a_change_lists_the_tests_that_it_fixes(changes: list[Change]) -> None:
    assert [change.fixes for change in changes] == [["tests/test_it.py::test_is_fixed"]]


@pytest.mark.parametrize(("fixes", "count"), [([], 1), (["removed"], 0)])
def test_the_failure_of_a_removed_test_counts_until_a_change_fixes_it(
    attempts: list[Result], fixes: list[str], count: int
) -> None:
    failure = attempts[0]._replace(test="removed", outcome="failed")
    change = Change("1234567", fixes)
    assert len(without_removed([failure], [change], start_s=failure.ended_s + 1)) == count


def test_the_page_omits_a_subject_whose_tests_were_all_skipped(attempts: list[Result]) -> None:
    skipped = attempts[0]._replace(test="tests/docs/test_kubernetes.py::test_it", outcome="skipped")
    assert "Helm chart" not in page([*attempts, skipped], [])


def test_concurrent_tests_split_the_elapsed_time(attempts: list[Result]) -> None:
    passed = attempts[0]._replace(outcome="passed", ended_s=600)
    long = passed._replace(test="tests/sim/test_it.py::test_it", duration_s=600)
    short = passed._replace(test="tests/cli/test_it.py::test_it", duration_s=240)
    text = page([long, short], [])
    assert "**Duration:** 10 minutes" in text
    assert "`tests/sim` | 1 | 0 | 0 | 8.0 |" in text
    assert "`tests/cli` | 1 | 0 | 0 | 2.0 |" in text


def test_merging_journals_sums_the_results_and_requires_every_shard(
    attempts: list[Result], tmp_path: Path
) -> None:
    passed = attempts[0]._replace(outcome="passed", ended_s=600, duration_s=60)
    for shard in EVERY_NIGHT:
        with pytest.raises(SystemExit, match=f"didn't finish: {shard}"):
            merge_journals(tmp_path)
        append_result(tmp_path / f"{shard}.jsonl", passed._replace(test=f"tests/{shard}::test", shard=shard))
    text = page(merge_journals(tmp_path), [])
    assert f"{len(EVERY_NIGHT)} passed, 0 failed" in text
    assert f"**Duration:** {len(EVERY_NIGHT)} minutes" in text
