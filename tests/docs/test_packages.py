"""The source archive and the wheel work in a new environment, without a checkout."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.docs.page import blocks
from tests.docs.page_runner import PageRunner
from tests.docs.test_installation import run
from tests.docs.test_pages import SKIPPED_NOTES, with_free_ports
from tests.support.paths import ROOT

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def packages(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder with the source archive, and the wheel that was built from it."""
    directory = tmp_path_factory.mktemp("dist")
    subprocess.run([sys.executable, "-m", "build", "--outdir", directory, ROOT], check=True)
    return directory


@pytest.mark.parametrize("pattern", ["*.whl", "*.tar.gz"])
def test_a_package_starts_a_node_and_runs_the_examples_of_the_readme(
    packages: Path, pattern: str, tmp_path: Path
) -> None:
    [package] = packages.glob(pattern)
    run(f"'{sys.executable}' -m venv .venv && .venv/bin/pip install '{package}'", tmp_path)
    adapt = with_free_ports()

    def without_checkout(text: str) -> str:
        text = re.sub(r'make start ARGS="(.*)"', r"ottla start \1", adapt(text))
        return text.replace("bin/ottla", "ottla").replace(
            "bin/kafka-console-consumer.sh", "ottla console-consumer"
        )

    runner = PageRunner(tmp_path, without_checkout)
    try:
        for block in blocks(ROOT / "README.md"):
            if block.note not in SKIPPED_NOTES:
                runner.run_block(block)
    finally:
        runner.close()
