"""Check that splitting CI into shards never drops a test."""

import json
import re
import subprocess
import sys

import pytest
from tools.shards import EVERY_NIGHT, INTEGRATION, NIGHTLY, Shards, shard_of, shards_for_changes

from tests.support.paths import ROOT

each_suite = pytest.mark.parametrize("shards", [INTEGRATION, NIGHTLY], ids=["integration", "nightly"])
_TEST_FILES = [*ROOT.glob("tests/**/test_*.py"), *ROOT.glob("bench/tests/test_*.py")]


def collected(*options: str) -> list[str]:
    """Return the ids of the tests that pytest selects."""
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", *options]
    lines = subprocess.check_output(command, cwd=ROOT, text=True).splitlines()
    return [line for line in lines if line.startswith(("tests/", "bench/tests/"))]


@pytest.mark.slow
@each_suite
def test_the_shards_together_select_every_test_exactly_once(
    shards: Shards, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("OTTLA_REQUIRE_ALL", raising=False)  # this machine may lack other shards' programs
    suite = "--slow" if shards is NIGHTLY else "--integration"
    selected = [test for name in shards for test in collected(suite, f"--shard={name}")]
    assert selected
    assert sorted(selected) == sorted(collected(suite))


@each_suite
def test_every_test_file_has_a_shard_and_no_shard_is_empty(shards: Shards) -> None:
    files = [str(path.relative_to(ROOT)) for path in _TEST_FILES]
    assert {shard_of(file, shards) for file in files} == set(shards)


@each_suite
def test_each_listed_path_exists_and_belongs_to_its_shard(shards: Shards) -> None:
    for name, paths in shards.items():
        assert all((ROOT / path).exists() and shard_of(path, shards) == name for path in paths)


def test_only_the_weekly_shard_needs_kubernetes_or_wine() -> None:
    for file in _TEST_FILES:
        if re.search(r'needs\([^)]*"(kubernetes|wine)"', file.read_text(encoding="utf-8")):
            assert shard_of(str(file.relative_to(ROOT)), NIGHTLY) == "weekly"


def test_the_nightly_workflow_runs_every_shard() -> None:
    lists = re.findall(r"'(\[.*?\])'", (ROOT / ".github/workflows/nightly.yaml").read_text())
    assert list(map(json.loads, lists)) == [EVERY_NIGHT, list(NIGHTLY)]


@pytest.mark.parametrize(
    ("paths", "shards"),
    [
        (["src/ottla/streams/app.py", "CHANGELOG.md"], ["docs", "streams", "upgrade"]),
        (["src/ottla/cli/main.py", "docs/images/board.png"], ["commands", "docs", "upgrade"]),
        (["tests/system/connectors/test_mqtt.py"], ["connectors"]),
        (["src/ottla/connect/connectors/file_stream_sink.py"], ["connect", "connectors", "upgrade"]),
        (["bench/tests/test_budgets.py"], ["server"]),
        ([], []),
    ],
)
def test_a_pull_request_runs_the_shards_of_the_packages_it_changes(
    paths: list[str], shards: list[str]
) -> None:
    assert shards_for_changes(paths) == shards


@pytest.mark.parametrize(
    "path", ["constraints.txt", "tests/conftest.py", "src/ottla/extras.py", "src/ottla/protocol/errors.py"]
)
def test_a_change_to_a_shared_file_runs_every_shard(path: str) -> None:
    assert shards_for_changes([path]) == sorted(INTEGRATION)


@pytest.mark.integration
def test_an_unknown_base_commit_fails_without_a_traceback() -> None:
    command = [sys.executable, "-m", "tools.shards", "no-such-branch"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert (done.returncode, done.stdout) == (1, "")
    assert "Pass an existing branch" in done.stderr
    assert "Traceback" not in done.stderr
