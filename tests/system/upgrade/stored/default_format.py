"""What `ottla connect start` wrote by default: keys in quotes, decimals in Base64, and an archive of them."""

import json
import sqlite3
import sys
from collections.abc import Iterator
from contextlib import closing
from decimal import Decimal

from tests.system.connect.worker_process import WorkerProcess, distributed, lines_of
from tests.system.upgrade.site import Site
from tests.system.upgrade.stored.connectors import offsets_of

_BEDS = {"template": '{"patient": "007"}', "key_field": "patient", "errors_tolerance": "all"}
_AS_BEFORE = {"key_converter": "JsonConverter", "key_converter_schemas_enable": "false"}


class DefaultWorker(WorkerProcess):
    """A worker that is started without a file."""

    def __init__(self, site: Site) -> None:
        self._overrides = distributed("defaults", replicas=len(site.cluster.nodes)) | {
            "scheduled.rebalance.max.delay.ms": "0",
            "offset.flush.interval.ms": "200",
            "allowed.paths": str(site.directory),
        }
        super().__init__(site.directory, site.bootstrap, self._overrides)
        site.adopt(self.launch().process)
        self.expect(lambda: self.request("GET", "/health")[0], equals=200)

    def command(self, files: list[str]) -> list[str]:
        settings = self._overrides | {"listeners": self.url}
        overrides = (f"--override={key}={value}" for key, value in settings.items())
        start = ["connect", "start", f"--bootstrap-server={self.bootstrap}"]
        return [sys.executable, "-m", "ottla", *start, *overrides]


def store_and_check(site: Site) -> Iterator[None]:
    database, archive = site.directory / "weights.db", site.directory / "archive"
    archive.mkdir()

    def execute(statement: str) -> None:
        with closing(sqlite3.connect(database)) as connection, connection:
            connection.execute(statement)

    def archived() -> list[object]:
        files = sorted((archive / "topics/default-weights").rglob("*.json"))
        return [json.loads(line, parse_float=Decimal)["kg"] for file in files for line in lines_of(file)]

    def keys(topic: str) -> list[bytes]:
        return [record.key for record in site.records(topic)]

    execute("create table weights (id integer primary key autoincrement, kg numeric(5, 2))")
    execute("insert into weights (kg) values (61.5)")
    with site.admin() as admin:
        for topic in ("default-beds", "default-weights", "default-new-beds"):
            admin.create_topic(topic, 1)

    worker = DefaultWorker(site)
    worker.put("beds", "GeneratorSource", topic="default-beds", records_max=1, **_BEDS)
    polling = {"mode": "incrementing", "topic_prefix": "default-", "poll_interval_ms": 200}
    worker.put("weights", "JdbcSourceConnector", connection_url=f"jdbc:sqlite:{database}", **polling)
    worker.put("archive", "S3SinkConnector", topics="default-weights", store_folder=archive, flush_size=1)
    worker.expect(lambda: offsets_of(worker, "beds", "next"), equals=[1])
    worker.expect(lambda: offsets_of(worker, "weights", "incrementing"), equals=[1])
    worker.expect(archived, equals=["GAY="])

    yield

    execute("insert into weights (kg) values (62.25)")
    worker = DefaultWorker(site)
    copy = site.directory / "weights.txt"
    worker.put("copy", "FileStreamSink", topics="default-weights", file=copy)
    worker.expect(lambda: lines_of(copy), equals=["{id=1, kg=61.5}", "{id=2, kg=62.25}"])
    worker.expect(archived, equals=["GAY=", Decimal("62.25")])

    # The upgraded source stops before it changes its keys, and continues once it names their converter.
    worker.put("beds", "GeneratorSource", topic="default-beds", records_max=2, **_BEDS)
    worker.expect(lambda: "key.converter=JsonConverter" in worker.trace("beds"))
    worker.put("beds", "GeneratorSource", topic="default-beds", records_max=2, **_BEDS, **_AS_BEFORE)
    worker.expect(lambda: keys("default-beds"), equals=[b'"007"'] * 2)

    # A new topic's mark outlives the connector that has stored it, and its worker.
    worker.put("first", "GeneratorSource", topic="default-new-beds", records_max=1, **_BEDS)
    worker.expect(lambda: keys("default-new-beds"), equals=[b"007"])
    worker.expect(lambda: worker.request("DELETE", "/connectors/first")[0], equals=204)
    assert worker.stop() == 0

    worker = DefaultWorker(site)
    worker.put("second", "GeneratorSource", topic="default-new-beds", records_max=1, **_BEDS)
    worker.expect(lambda: keys("default-new-beds"), equals=[b"007"] * 2)
    assert worker.stop() == 0
