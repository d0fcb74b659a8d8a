"""Run a page's code blocks section by section, so that a test can act between sections."""

import re
from collections import defaultdict
from pathlib import Path

from tests.docs.page import Block, blocks
from tests.docs.page_runner import PageRunner


class Sections:
    def __init__(self, page: Path, runner: PageRunner) -> None:
        self._runner, lines = runner, page.read_text().splitlines()
        self.blocks = defaultdict[str, list[Block]](list)
        for block in blocks(page):
            *_, heading = (line for line in lines[: block.line] if re.match("#+ ", line))
            self.blocks[heading.lstrip("# ")].append(block)
        self.not_run = {each for each in blocks(page) if each.language == "sh" and each.note != "takes long"}

    def run(self, heading: str, only: int | None = None, **variables: object) -> str:
        """Run all blocks of a section, or the one with the index `only`, and return the last output."""
        assert heading in self.blocks, heading
        for block in self.blocks[heading] if only is None else [self.blocks[heading][only]]:
            self.not_run.discard(block)
            setup = "set -e\n" + "".join(f"{name}={value}\n" for name, value in variables.items())
            self._runner.run_block(
                block._replace(text=setup + block.text) if block.language == "sh" else block
            )
        return self._runner.output()
