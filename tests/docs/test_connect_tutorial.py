"""Tests for the Connect tutorial, whose last step needs real Mosquitto and PostgreSQL servers."""

import re
from collections.abc import Callable, Iterable
from contextlib import closing
from itertools import takewhile
from pathlib import Path

import pytest

from tests.docs.page import Block, blocks
from tests.docs.page_runner import PageRunner
from tests.docs.test_pages import SKIPPED_NOTES, checkout, with_free_ports
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.postgres import PASSWORD, postgres_server

BLOCKS = list(blocks(ROOT / "docs/connect/tutorial.md"))


def run(steps: Iterable[Block], directory: Path, adapt: Callable[[str], str]) -> None:
    with closing(PageRunner(checkout(directory), adapt)) as runner:
        for block in steps:
            if block.note not in SKIPPED_NOTES:
                runner.run_block(block)


def test_the_first_steps_load_a_file_into_a_database_without_other_servers(tmp_path: Path) -> None:
    run(takewhile(lambda block: "mosquitto" not in block.text, BLOCKS), tmp_path, with_free_ports())


@pytest.mark.needs("mosquitto", "postgres", "psql")
def test_the_last_step_turns_a_pulse_and_an_admission_into_rows_without_code(tmp_path: Path) -> None:
    with postgres_server() as server:
        with_ports, (mqtt, mllp) = with_free_ports(), free_ports(2)
        ours = {"5432/hospital": f"{server.port}/postgres", "secret": PASSWORD, "1884": mqtt, "2575": mllp}

        def adapt(text: str) -> str:
            text = with_ports(text)
            return re.sub(rf"\b({'|'.join(ours)})\b", lambda found: str(ours[found[0]]), text)

        run(BLOCKS, tmp_path, adapt)
