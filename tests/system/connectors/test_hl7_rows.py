"""Tests that the recipe on the HL7 page turns each OBX segment into a row."""

import runpy
import socket
from pathlib import Path

import pytest

from ottla.connect.connectors.hl7.source import MllpSource
from ottla.connect.connectors.sql.sink.sink import SqlSink
from ottla.streams import TopologyTestDriver
from ottla.testing import SinkDriver, SourceDriver
from tests.connect.connectors.hl7.samples import frame
from tests.docs.page import blocks
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.postgres import Database

pytestmark = pytest.mark.needs("postgres")


def settings(text: str) -> dict[str, str]:
    return dict(line.split("=", 1) for line in text.split())


def test_three_observations_become_three_rows_even_if_their_message_is_repeated(
    database: Database, tmp_path: Path
) -> None:
    texts = [block.text for block in blocks(ROOT / "docs/connectors/hl7.md")]
    start = next(index for index, text in enumerate(texts) if "ORU^R01" in text)
    message, of_source, program, of_sink = texts[start : start + 4]
    (port,) = free_ports(1)
    with (
        SourceDriver(MllpSource, {**settings(of_source), "port": port}, timeout_ms=30_000) as source,
        socket.create_connection(("127.0.0.1", port)) as sender,
    ):
        sender.sendall(frame(message.replace("\n", "\r").encode()))
        (record,) = source.read(1)

    (tmp_path / "observations.py").write_text(program)
    recipe = runpy.run_path(str(tmp_path / "observations.py"))
    streams = TopologyTestDriver(recipe["app"])
    for _ in range(2):
        streams.send(recipe["results"], record.value, key=record.key.encode())

    with SinkDriver(SqlSink, settings(of_sink) | database.jdbc_keys(), timeout_ms=30_000) as sink:
        for _, row in streams.read(recipe["observations"]):
            sink.write(row)
    columns = "patient, order_id, code, value, value_parts, value_repetitions, unit, status"
    assert database.execute(f"select {columns} from observations order by position") == [
        ("4711", "A7", "K", "4.10", None, None, "mmol/L", "F"),
        ("4711", "A7", "CRP", ">", {"2": "100"}, None, "mg/L", "F"),
        ("4711", "A8", "NOTE", "Sample is clotted.", None, ["Please repeat."], None, "P"),
    ]
