"""Tests that dates, times and decimals from every bundled source reach a table through schemaless JSON.

That is the default format of `ottla connect start`. The sink creates each table, so it must know the types.
"""

import socket
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from datetime import UTC, date, datetime, time
from decimal import Decimal
from pathlib import Path
from typing import Any

import psycopg
import pytest

from tests.connect.connectors.hl7.samples import frame
from tests.support.http_calls import call
from tests.support.oracle.ports import free_ports
from tests.support.postgres import Database
from tests.system.connectors.deployment import Deployment, deployed
from tests.system.connectors.mosquitto import Device, Mosquitto

pytestmark = pytest.mark.needs("postgres", "mosquitto")
Settings = Mapping[str, object]
MESSAGE = f"MSH|^~\\&|ADT||||||ADT^A01|1|P|2.5.1\rPID|1||4711||||19800203\rPV1{'|' * 44}20260211213015\r"
ROW = {
    "born": date(1980, 2, 3),
    "dose": time(8, 30),
    "admitted": datetime.fromisoformat("2026-02-11 21:30:15"),
    "weight": Decimal("61.5"),
}
FORMATS = {
    "born": ("Date", "dd/MM/yyyy"),
    "dose": ("Time", "HHmm"),
    "admitted": ("Timestamp", "yyyyMMddHHmmss"),
}
CONVERTERS = {
    f"transforms.{field}.{name}": value
    for field, (target, pattern) in FORMATS.items()
    for name, value in {
        "type": "TimestampConverter$Value",
        "field": field,
        "target.type": target,
        "timezone": "UTC",
        "format": pattern,
    }.items()
}
FROM_STRINGS = {"transforms": "born,dose,admitted", **CONVERTERS}
FROM_HL7 = {
    "transforms": "row",
    "transforms.row.type": "ExtractHl7Fields",
    "transforms.row.fields": "born:PID-7,admitted:PV1-44",
    "transforms.row.dates": "born",
    "transforms.row.timestamps": "admitted",
    "transforms.row.timezone": "UTC",
}
FROM_LINE = {
    "transforms": "row,born",
    "transforms.row.type": "HoistField$Value",
    "transforms.row.field": "born",
    **{name: value for name, value in CONVERTERS.items() if name.startswith("transforms.born.")},
}


@dataclass
class Feed:
    """Starts one source, and gives it one record."""

    deployment: Deployment
    database: Database
    directory: Path
    topic: str
    stack: ExitStack

    def start(self, connector_class: str, settings: Settings) -> None:
        self.deployment.worker.put(self.topic, connector_class, **settings)

    def retry(self, send: Callable[[], object]) -> None:
        def has_sent() -> bool:
            with suppress(ConnectionError):
                send()
                return True
            return False

        self.deployment.worker.expect(has_sent)

    def folder(self, format_: str, content: str, transforms: Settings) -> None:
        (self.directory / "export").write_text(content, newline="")
        self.start(
            "FolderSource", {"folder": self.directory, "format": format_, "topic": self.topic, **transforms}
        )

    def file(self) -> None:
        (file := self.directory / "export").write_text("03/02/1980\n")
        self.start("FileStreamSource", {"file": file, "topic": self.topic, **FROM_LINE})

    def mllp(self) -> None:
        def send() -> None:
            with socket.create_connection(("localhost", port)) as sender:
                sender.sendall(frame(MESSAGE.encode()))
                assert sender.recv(1)

        (port,) = free_ports(1)
        self.start("MllpSource", {"port": port, "topic": self.topic, **FROM_HL7})
        self.retry(send)

    def webhook(self) -> None:
        (port,) = free_ports(1)
        self.start("WebhookSource", {"port": port, "format": "text", "topic": self.topic, **FROM_HL7})
        self.retry(lambda: call(f"http://localhost:{port}/", "POST", MESSAGE.encode()))

    def mqtt(self) -> None:
        server = self.stack.enter_context(Mosquitto(self.directory, "log_type subscribe"))
        settings = {"mqtt.server.uri": server.uri, "mqtt.topics": "adt", "kafka.topic": self.topic}
        self.start("MqttSourceConnector", settings | FROM_HL7)
        self.deployment.worker.expect(lambda: " 1 adt" in server.log)
        with Device(server.port) as device:
            device.publish("adt", [MESSAGE.encode()])

    def table(self, connector_class: str, settings: Settings) -> None:
        self.database.execute("""
            create table stays (
                id serial primary key, born date, dose time, admitted timestamp, weight numeric(4, 1)
            );
            insert into stays values (1, '1980-02-03', '08:30', '2026-02-11 21:30:15', 61.5)
        """)
        router = {"type": "RegexRouter", "regex": ".*", "replacement": self.topic}
        routed = {"transforms": "route"} | {
            f"transforms.route.{name}": value for name, value in router.items()
        }
        self.start(connector_class, {"topic.prefix": "ward", **routed, **settings})


CSV = "born,dose,admitted\n03/02/1980,0830,20260211213015\n"
POLLED = {"mode": "incrementing", "table.whitelist": "stays", "db.timezone": "UTC"}
# The sink writes to the same database. If its table were captured too, the row would go around in a loop.
CAPTURED = {"slot.name": "typed_stays", "table.include.list": "public.stays"}
SOURCES: dict[str, tuple[Callable[[Feed], None], str]] = {
    "csv": (lambda feed: feed.folder("csv", CSV, FROM_STRINGS), "born dose admitted"),
    "hl7": (lambda feed: feed.folder("hl7", f"{MESSAGE}BTS|1\r", FROM_HL7), "born admitted"),
    "lines": (lambda feed: feed.folder("lines", "03/02/1980\n", FROM_LINE), "born"),
    "file": (Feed.file, "born"),
    "mllp": (Feed.mllp, "born admitted"),
    "webhook": (Feed.webhook, "born admitted"),
    "mqtt": (Feed.mqtt, "born admitted"),
    "sql": (
        lambda feed: feed.table("JdbcSourceConnector", POLLED | feed.database.jdbc_keys()),
        " ".join(ROW),
    ),
    "cdc": (
        lambda feed: feed.table("PostgresConnector", CAPTURED | feed.database.capture_keys()),
        " ".join(ROW),
    ),
}
"""How to feed each source, and the fields that it can give a logical type.

The other sources don't attach a schema, so their dates are written as ISO 8601 strings.
"""


@pytest.fixture(scope="module")
def deployment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployment]:
    defaults = {"value_converter": "JsonConverter", "value_converter_schemas_enable": "false"}
    with deployed(tmp_path_factory.mktemp("types"), **defaults) as running:
        yield running


@pytest.mark.slow
@pytest.mark.parametrize("source", SOURCES)
def test_each_logical_type_arrives_in_a_column_of_that_type(
    deployment: Deployment, database: Database, source: str
) -> None:
    start, names = SOURCES[source]
    fields = names.split()
    worker = deployment.worker
    (directory := worker.directory / source).mkdir()

    def rows() -> list[tuple[Any, ...]]:
        with suppress(psycopg.errors.UndefinedTable):
            return database.execute(f"select {', '.join(fields)} from {source}")
        return []

    with ExitStack() as stack:
        for name in (source, f"{source}-table"):
            stack.callback(worker.request, "DELETE", f"/connectors/{name}")
        start(Feed(deployment, database, directory, source, stack))
        worker.put(
            f"{source}-table", "JdbcSinkConnector", topics=source, auto_create=True, **database.jdbc_keys()
        )
        # Only change data capture keeps a time without its zone. The others make it an instant.
        row = ROW if source == "cdc" else ROW | {"admitted": ROW["admitted"].replace(tzinfo=UTC)}
        assert worker.expect(rows) == [tuple(row[field] for field in fields)]
