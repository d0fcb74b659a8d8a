"""Tests for the connector tutorial, with real Mosquitto and PostgreSQL servers."""

import re
from contextlib import closing
from pathlib import Path

import pytest

from tests.docs.page import blocks
from tests.docs.page_runner import PageRunner
from tests.docs.test_pages import SKIPPED_NOTES, checkout, with_free_ports
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.postgres import PASSWORD, postgres_server


@pytest.mark.needs("mosquitto", "postgres", "psql")
def test_the_tutorial_turns_a_pulse_and_an_admission_into_rows_without_code(tmp_path: Path) -> None:
    with postgres_server() as server:
        with_ports, (mqtt, mllp) = with_free_ports(), free_ports(2)
        ours = {"5432/hospital": f"{server.port}/postgres", "secret": PASSWORD, "1884": mqtt, "2575": mllp}

        def adapt(text: str) -> str:
            text = with_ports(text)
            return re.sub(rf"\b({'|'.join(ours)})\b", lambda found: str(ours[found[0]]), text)

        with closing(PageRunner(checkout(tmp_path), adapt)) as runner:
            for block in blocks(ROOT / "docs/connectors/tutorial.md"):
                if block.note not in SKIPPED_NOTES:
                    runner.run_block(block)
