"""Tests that the examples on the windowing and join pages print exactly the documented output."""

import runpy
from itertools import pairwise
from pathlib import Path

import pytest

from tests.docs.page import Block, blocks
from tests.support.paths import ROOT

EXAMPLES = [
    pytest.param(program, output, id=f"{page}-line-{program.line}")
    for page in ("windows", "joins")
    for program, output in pairwise(blocks(ROOT / f"docs/streams/{page}.md"))
    if program.language == "python" and program.note != "part of a program"
]


@pytest.mark.parametrize(("program", "output"), EXAMPLES)
def test_an_example_prints_the_documented_output(
    program: Block, output: Block, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    script = tmp_path / "example.py"
    script.write_text(program.text, encoding="utf-8")

    runpy.run_path(str(script))

    assert capsys.readouterr().out == output.text
