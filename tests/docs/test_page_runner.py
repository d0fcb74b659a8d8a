"""Tests that the page runner detects differences between a page and the actual output."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.docs.page import Block, blocks
from tests.docs.page_runner import PageRunner
from tests.docs.screen import PageMismatch


@pytest.fixture
def runner(tmp_path: Path) -> Iterator[PageRunner]:
    page_runner = PageRunner(tmp_path, timeout_s=10)
    yield page_runner
    page_runner.close()


def test_output_is_compared_by_line_ignoring_spacing(runner: PageRunner) -> None:
    runner.run_block(Block(1, "sh", "printf 'a   b\\nid-7 c\\n'\n", ""))
    runner.run_block(Block(2, "", "id-… c\na b\n", ""))


def test_a_missing_line_is_a_mismatch(runner: PageRunner) -> None:
    runner.run_block(Block(1, "sh", "echo hello\n", ""))
    with pytest.raises(PageMismatch, match="line 2"):
        runner.run_block(Block(2, "", "hell\n", ""))


def test_a_failing_command_is_a_mismatch(runner: PageRunner) -> None:
    with pytest.raises(PageMismatch, match="ended with 1"):
        runner.run_block(Block(1, "sh", "false\n", ""))


def test_commands_run_in_another_terminal_while_a_block_stays_open(
    runner: PageRunner, tmp_path: Path
) -> None:
    runner.run_block(Block(1, "sh", "echo ready; sleep 1000\n", "stays open"))
    runner.run_block(Block(2, "", "ready\n", ""))
    runner.run_block(Block(3, "sh", "touch typed\n", ""))
    assert (tmp_path / "typed").exists()


def test_a_console_session_is_replayed_prompt_by_prompt(runner: PageRunner) -> None:
    with_input = "$ printf '>'; read name; echo hello $name\n>ana\nhello ana\n"
    interrupted = "$ echo ready | cat - /dev/tty\nready\n^C\n"
    runner.run_block(Block(1, "console", f"$ sh\n\n{with_input}{interrupted}$ echo over\nover\n", ""))


def test_different_output_in_a_console_session_is_a_mismatch(runner: PageRunner) -> None:
    with pytest.raises(PageMismatch, match="'hello' is not in"):
        runner.run_block(Block(1, "console", "$ echo bye\nhello\n", ""))


def test_blocks_are_parsed_with_their_annotations(tmp_path: Path) -> None:
    page = tmp_path / "page.md"
    page.write_text("Run:\n\n<!-- stays open -->\n```sh\nmake start\n```\n\n```\nready\n```\n")
    assert list(blocks(page)) == [Block(4, "sh", "make start\n", "stays open"), Block(8, "", "ready\n", "")]
