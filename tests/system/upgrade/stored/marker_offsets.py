"""A sink's offsets at a transaction marker that has since been deleted.

Later releases commit the offset after the marker to the group, but 0.1.0 didn't, so its sink stops once.
"""

import json
import sqlite3
from collections.abc import Iterator
from contextlib import closing

from ottla.client import TopicPartition
from ottla.client.blocking import Producer
from tests.support.waiting import wait_until
from tests.system.connect.worker_process import WorkerProcess, distributed
from tests.system.upgrade.site import Site

_GROUP = "connect-beds"
_PARTITION = TopicPartition("bed-changes", 0)


def store_and_check(site: Site) -> Iterator[None]:
    directory = site.directory / "beds"
    directory.mkdir()

    def query(statement: str) -> list[object]:
        with closing(sqlite3.connect(directory / "db")) as database:
            return [value for (value,) in database.execute(statement)]

    def start_worker() -> WorkerProcess:
        properties = distributed("beds", replicas=len(site.cluster.nodes)) | {
            "scheduled.rebalance.max.delay.ms": "0",
            "allowed.paths": str(directory),
        }
        worker = WorkerProcess(directory, site.bootstrap, properties).launch()
        site.adopt(worker.process)
        return worker

    query("create table beds (bed int)")
    _write_transaction(site, bed=1)
    worker = start_worker()
    worker.expect(lambda: worker.request("GET", "/health")[0], equals=200)
    settings = {
        "connection.url": f"jdbc:sqlite:{directory}/db",
        "table.name.format": "beds",
        "offsets.table": "offsets",
        "value.converter": "JsonConverter",
        "value.converter.schemas.enable": "false",
    }
    worker.put("beds", "JdbcSinkConnector", topics=_PARTITION.topic, **settings)
    worker.expect(lambda: query("select bed from beds"), equals=[1])
    assert worker.stop() == 0
    assert query("select next_offset from offsets") == [1], "the table has the marker's offset"
    with site.admin() as admin:
        admin.delete_records({_PARTITION: 2})

    yield

    worker = start_worker()
    if site.release.version == "0.1.0":
        _continue_after_the_stop(site, worker)
    _write_transaction(site, bed=2)
    worker.expect(lambda: query("select bed from beds"), equals=[1, 2])
    assert worker.stop() == 0


def _continue_after_the_stop(site: Site, worker: WorkerProcess) -> None:
    worker.expect(
        lambda: "may have missed" in json.dumps(worker.request("GET", "/connectors/beds/status")[1])
    )
    # A failed task restarts by itself, and would rejoin the group during the reset.
    worker.expect(lambda: worker.request("PUT", "/connectors/beds/stop")[0], equals=204)
    worker.expect(lambda: worker.request("GET", "/connectors/beds/status")[1]["tasks"], equals=[])
    with site.admin() as admin:
        wait_until(lambda: not admin.describe_group(_GROUP).members)
    site.ottla("groups", "reset-offsets", _GROUP, site.bootstrap, "--shift-by", 0, "--yes")
    worker.expect(lambda: worker.request("PUT", "/connectors/beds/resume")[0], equals=202)


def _write_transaction(site: Site, bed: int) -> None:
    producer = Producer(bootstrap_servers=site.bootstrap, transactional_id="bed-changes")
    with producer, producer.transaction():
        producer.send(_PARTITION.topic, json.dumps({"bed": bed}), partition=0)
