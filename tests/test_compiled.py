"""Tests that compiled modules are used only with the sources they were built from, and behave like those
sources."""

import os
import shutil
import subprocess
import sys
from importlib import import_module
from pathlib import Path

import pytest

from ottla.compiled import MODULES, build_name, source_of
from tests.support.interpreted import needs_compiled
from tests.support.paths import ROOT

_INTERPRETED = os.environ | {"OTTLA_INTERPRETED": "1"}
_NEAREST_TESTS = [
    "tests/protocol/records",
    "tests/client/core",
    "tests/client/consuming/test_raw_iterator.py",
    "tests/server/core/log/compaction/test_cleaner.py",
]


@needs_compiled
def test_all_listed_modules_are_imported_in_their_compiled_form() -> None:
    assert {Path(import_module(name).__file__ or "").suffix for name in MODULES} == {".so"}


def test_an_environment_variable_disables_all_compiled_modules() -> None:
    program = f"import {MODULES[0]} as module; print(module.__file__)"
    assert subprocess.check_output([sys.executable, "-c", program], env=_INTERPRETED).endswith(b".py\n")


_IMPORT_TWICE = """
import sys, unittest.mock
for _ in range(2):
    with unittest.mock.patch.dict(sys.modules):
        from ottla.client.core.producer.batch import Batch
        from ottla.protocol.records.compression import Codec
        batch = Batch(("vitals", 0), 0, 100)
        batch.append(0, None, b"72", (), 40)
        batch.compress(Codec.NONE, None)
        batch.encode(Codec.NONE)
"""


@needs_compiled
def test_the_modules_work_when_a_test_tool_imports_them_again() -> None:
    subprocess.run([sys.executable, "-c", _IMPORT_TWICE], check=True)


@needs_compiled
def test_a_running_process_ignores_a_build_that_finishes_after_it_starts(tmp_path: Path) -> None:
    shutil.copytree(ROOT / "src", tmp_path / "src", ignore=shutil.ignore_patterns("__pycache__"))
    program = (
        f"import os, {MODULES[0]}; os.symlink({str(ROOT / 'build')!r}, '../build')\n"
        f"import {MODULES[-1]} as module; print(module.__file__)"
    )
    assert subprocess.check_output([sys.executable, "-c", program], cwd=tmp_path / "src").endswith(b".py\n")


@pytest.mark.parametrize("changed", [MODULES[0], "ottla.protocol.records.batch"])
def test_changing_a_module_or_its_imports_requires_a_rebuild(changed: str, tmp_path: Path) -> None:
    shutil.copytree(ROOT / "src/ottla", tmp_path / "ottla", ignore=shutil.ignore_patterns("__pycache__"))
    assert build_name.__wrapped__(str(tmp_path)) == build_name()
    with Path(source_of(changed, str(tmp_path))).open("a") as source:
        source.write("CHANGED = 1\n")
    assert build_name.__wrapped__(str(tmp_path)) != build_name()


def test_the_source_tree_contains_no_compiled_files() -> None:
    assert not list((ROOT / "src").rglob("*.so"))


@pytest.mark.parametrize(
    "paths",
    [
        pytest.param(_NEAREST_TESTS, marks=pytest.mark.integration, id="nearest"),
        pytest.param(
            ["tests/client", "tests/server/core/log", "tests/server/runtime"],
            marks=pytest.mark.slow,
            id="callers",
        ),
    ],
)
def test_the_interpreted_modules_pass_the_same_tests(paths: list[str]) -> None:
    command = [
        sys.executable,
        "-m",
        "pytest",
        "-q",
        "-pno:cacheprovider",
        "-mnot integration and not needs",
        *paths,
    ]
    done = subprocess.run(command, cwd=ROOT, env=_INTERPRETED, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-3_000:]


_TYPED_TRAPS = {
    "ottla.client.core.producer.partitioner": (
        """
import ottla.protocol.authorization as elsewhere
def name_of(resource: elsewhere.Resource) -> str:
    return resource.name
""",
        "inlines this from ottla.protocol.authorization",
    ),
    "ottla.server.core.log.batches.incoming": (
        """
def largest(scan: RecordScan) -> int:
    return 2**63 + scan._delta_max
""",
        "overflow silently",
    ),
    "ottla.server.runtime.loop.deadlines": (
        """
def is_cancelled_by(action: Callable[[], None], deadline: Deadline) -> bool:
    deadline.action = action
    action()
    return deadline.action is None
""",
        "no call has changed this attribute",
    ),
}


@pytest.mark.integration
def test_the_only_traps_that_the_types_reveal_are_the_planted_ones(tmp_path: Path) -> None:
    shutil.copytree(ROOT / "src/ottla", tmp_path / "ottla", ignore=shutil.ignore_patterns("__pycache__"))
    for module, (source, _) in _TYPED_TRAPS.items():
        with Path(source_of(module, str(tmp_path))).open("a") as file:
            file.write(source)

    command = [sys.executable, "-m", "tools.compiled_types", str(tmp_path)]
    lines = subprocess.run(command, cwd=ROOT, capture_output=True, text=True).stderr.splitlines()
    assert len(lines) == len(_TYPED_TRAPS), "\n".join(lines)
    for line, (module, (_, remedy)) in zip(lines, _TYPED_TRAPS.items(), strict=True):
        assert line.startswith(source_of(module, "src"))
        assert remedy in line
