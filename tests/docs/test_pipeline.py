"""Runs the page that builds a pipeline from an outbox to a report."""

import re

import pytest

from tests.docs.page import blocks
from tests.docs.test_connect_tutorial import run
from tests.docs.test_pages import with_free_ports
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.postgres import PASSWORD, postgres_server


@pytest.mark.needs("postgres", "psql")
def test_an_order_from_before_an_outage_reaches_the_report_without_converter_settings(tmp_path):
    page = ROOT / "docs/connect/pipeline.md"
    assert not [block for block in blocks(page) if "converter" in block.text.lower()]

    with postgres_server() as server:
        with_ports, (mllp, in_test) = with_free_ports(), free_ports(2)
        ours = {
            "5432/hospital": f"{server.port}/postgres",
            "dbname=hospital": "dbname=postgres",
            "5432": server.port,
            "secret": PASSWORD,
            "2575": mllp,
            "2576": in_test,
        }

        def adapt(text):
            text = re.sub("connect (pause|resume) ", r"\g<0>--connect localhost:8083 ", text)
            return re.sub(rf"\b({'|'.join(ours)})\b", lambda found: str(ours[found[0]]), with_ports(text))

        run(blocks(page), tmp_path, adapt)
