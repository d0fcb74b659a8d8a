"""Tests that the examples in docs/clients/testing.md run unchanged."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.docs.page import Block, blocks
from tests.support.paths import FRAMEWORKS, ROOT

EXAMPLES = [
    block
    for block in blocks(ROOT / "docs/clients/testing.md")
    if block.language == "python" and block.note != "part of a program"  # see test_testing_services.py
]


def run(block: Block, python: Path, directory: Path) -> None:
    example = directory / "test_example.py"
    example.write_text(block.text)
    as_test = ["-m", "pytest", "-q", "-p", "ottla.testing.plugin"] if "def test_" in block.text else []
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "src")}
    completed = subprocess.run(
        [python, *as_test, example.name],
        cwd=directory,
        env=environment,
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert completed.returncode == 0, completed.stdout + completed.stderr


@pytest.mark.parametrize("block", [block for block in EXAMPLES if "faststream" not in block.text], ids=str)
def test_an_example_works(block: Block, tmp_path: Path) -> None:
    run(block, Path(sys.executable), tmp_path)


@pytest.mark.slow
@pytest.mark.needs("frameworks")
@pytest.mark.parametrize("block", [block for block in EXAMPLES if "faststream" in block.text], ids=str)
def test_an_example_with_a_framework_works(block: Block, tmp_path: Path) -> None:
    run(block, FRAMEWORKS / "bin/python", tmp_path)
