"""Tests that the recipe on the HL7 page sends a message for each new database row."""

from pathlib import Path

import pytest

from ottla.config.properties_file import parse_properties
from ottla.connect.config.worker_config import PLAIN_CONVERTERS
from tests.connect.connectors.hl7.samples import ack, control_id, receiver
from tests.docs.page import blocks
from tests.support.paths import ROOT
from tests.support.postgres import Database
from tests.system.connectors.deployment import deployed

pytestmark = pytest.mark.needs("postgres")
TEXTS = [block.text for block in blocks(ROOT / "docs/connectors/hl7.md")]
START = next(index for index, text in enumerate(TEXTS) if "CREATE TABLE lab_orders" in text)
TABLES, SOURCE, SINK, MESSAGE = TEXTS[START : START + 4]
INSERT = "insert into lab_orders (patient, family, given, test, ordered) values (%s, %s, %s, %s, %s)"


def test_each_row_arrives_as_an_escaped_message(database: Database, tmp_path: Path) -> None:
    received: list[str] = []

    def accept(message: bytes) -> bytes:
        received.append(message.decode().replace("\r", "\n"))
        return ack(control_id(message))

    database.execute(TABLES)
    database.execute(INSERT, "4711", "Pérez & Gil", "Ana", "K", "2026-02-11 21:30:15+01")
    database.execute(INSERT, "4711", "Doe|^~\\", None, "K", "2026-02-11 21:31:00+01")

    with receiver(accept) as port, deployed(tmp_path, **PLAIN_CONVERTERS) as deployment:
        source = parse_properties(SOURCE.encode()) | database.jdbc_keys()
        sink = parse_properties(SINK.encode()) | {"host": "127.0.0.1", "port": str(port)}
        for config in (source, sink):
            deployment.worker.put(config.pop("name"), config.pop("connector.class"), **config)
        deployment.worker.expect(lambda: len(received) >= 2)
        assert [record.key for record in deployment.kafka.read("lab-orders")] == [b"4711", b"4711"]

    assert received[0] == MESSAGE
    assert r"PID|||4711||Doe\F\\S\\R\\E" + "\\" in received[1]
