"""Tests that the commands in the guide work against the running hospital demo."""

import re
import sys
from itertools import pairwise
from pathlib import Path

import pytest

from tests.docs.page import Block, blocks
from tests.docs.page_runner import PageRunner
from tests.docs.screen import PageMismatch, is_printed
from tests.docs.test_pages import checkout
from tests.support.paths import ROOT
from tests.support.waiting import wait_until
from tests.system.hospital.running import running_hospital

FIRST_PORT = 8400


def repeat_until_printed(runner: PageRunner, command: Block, output: Block) -> None:
    """Events take a moment to arrive, so the guide tells the reader to run a command again."""
    mismatches: list[PageMismatch] = []

    def is_matched() -> bool:
        try:
            runner.run_block(command)
            runner.run_block(output)
        except PageMismatch as mismatch:
            mismatches.append(mismatch)
            return False
        return True

    wait_until(is_matched, timeout_s=240, interval_s=1, details=lambda: mismatches[-1])


@pytest.mark.slow
@pytest.mark.parametrize("options", [(), ("--secure",)], ids=["open", "secure"])
def test_every_block_in_the_guide_works_against_the_hospital_demo(
    tmp_path: Path, options: tuple[str, ...]
) -> None:
    start, greeting, *steps = blocks(ROOT / "docs/guide.md")
    assert start.text == "make hospital\n"
    (tmp_path / "checkout").mkdir()
    with running_hospital(tmp_path, *options) as hospital:

        def adapt(text: str) -> str:
            command = f"{sys.executable} -m hospital --port {FIRST_PORT} "
            text = text.replace("make hospital ARGS=", command)
            text = text.replace("=hospital-data/", f"={hospital.directory}/")
            return re.sub(r"\b84[01]\d\b", lambda port: str(hospital.ports[int(port[0]) - FIRST_PORT]), text)

        for line in adapt(greeting.text).splitlines():
            assert is_printed(line, hospital.output.read_text())
        runner = PageRunner(checkout(tmp_path / "checkout"), adapt, timeout_s=120)
        try:
            for block, following in pairwise(steps):
                if not following.language:
                    repeat_until_printed(runner, block, following)
                elif block.language:
                    runner.run_block(block)
        finally:
            runner.close()
