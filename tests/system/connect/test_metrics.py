"""Tests for a worker's `GET /metrics` endpoint."""

import json
import re
from pathlib import Path
from unittest.mock import ANY
from urllib.request import urlopen

from ottla.testing import Kafka
from tests.connect.connectors.http.peers import Reply, WebServer
from tests.support.scraping import Scrape
from tests.system.connect.worker_process import WorkerProcess

ASKED_BY_STRIMZI = [
    *(f"kafka_{kind}_connection_count" for kind in ("producer", "consumer", "admin_client")),
    *(f"kafka_connect_coordinator_assigned_{kind}" for kind in ("connectors", "tasks")),
    *(f"kafka_connect_connector_connector_{fact}" for fact in ("class", "version", "type")),
    "kafka_producer_outgoing_byte_total",
    "kafka_consumer_incoming_byte_total",
    "kafka_connect_worker_connector_running_task_count",
]


def test_a_worker_reports_task_states_and_record_counts(tmp_path: Path, kafka: Kafka) -> None:
    topic = kafka.topic()
    (tmp_path / "in").write_text("a\nb\n")
    with WorkerProcess(tmp_path, kafka.bootstrap, {"offset.storage.file.filename": "o"}).start() as worker:
        worker.put("in", "FileStreamSource", file=tmp_path / "in", topic=topic)
        worker.put("out", "FileStreamSink", file=tmp_path / "out", topics=topic)

        def records(name: str, connector: str) -> float | None:
            return Scrape(worker.url)(f"kafka_connect_{name}_total", connector=connector, task=0)

        worker.expect(lambda: records("source_task_source_record_write", "in"), equals=2)
        worker.expect(lambda: records("sink_task_sink_record_send", "out"), equals=2)
        running = "kafka_connect_connector_status", "kafka_connect_connector_task_status"
        worker.expect(
            lambda: [Scrape(worker.url).total(each, status="running") for each in running], equals=[2, 2]
        )
        worker.expect(
            lambda: [name for name in ASKED_BY_STRIMZI if Scrape(worker.url).total(name) <= 0], equals=[]
        )


def test_a_task_still_counts_as_failed_after_its_automatic_restart(tmp_path: Path, kafka: Kafka) -> None:
    with WorkerProcess(tmp_path, kafka.bootstrap, {"offset.storage.file.filename": "o"}).start() as worker:
        worker.put("out", "FileStreamSink", file=tmp_path / "missing/out", topics=kafka.topic())
        worker.expect(
            lambda: Scrape(worker.url).total("kafka_connect_connector_task_status", status="failed")
        )
        (tmp_path / "missing").mkdir()
        worker.expect(
            lambda: Scrape(worker.url).total("kafka_connect_connector_task_status", status="running")
        )
        assert Scrape(worker.url).total("kafka_connect_worker_connector_failed_task_count") == 1


def test_a_stalled_sink_reports_where_it_is_blocked(tmp_path: Path, kafka: Kafka) -> None:
    topic = kafka.topic()
    kafka.produce(topic, b"a")
    keys = {"offset.storage.file.filename": "o", "task.stuck.timeout.ms": "5000"}
    with (
        WebServer(lambda _: Reply(502, headers={"Retry-After": "600"})) as server,
        WorkerProcess(tmp_path, kafka.bootstrap, keys).start() as worker,
    ):
        settings = {"topics": topic, "http_api_url": server.url, "retry_backoff_ms": 1}
        worker.put("out", "HttpSinkConnector", value_converter="StringConverter", **settings)
        stall = re.compile(
            f"The task is stalled: {topic}-0 has been blocked at offset 0 since .* UTC, after Retry."
        )
        worker.expect(lambda: any(stall.match(task.get("trace", "")) for task in worker.tasks("out")))
        assert f"{server.url} returned 502." in worker.tasks("out")[0]["trace"]
        scrape = Scrape(worker.url)
        with urlopen(f"{worker.url}/ottla/overview") as response:
            [task] = json.load(response)["connectors"][0]["tasks"]
    place = {"topic": topic, "partition": 0, "offset": 0, "error_class": "Retry"}
    since_s = scrape("ottla_connect_task_waiting_since_seconds", connector="out", task=0, **place)
    assert task["waiting_records"] == [{**place, "since_ms": ANY, "stalls_partition": True}]
    assert (task["is_stalled"], task["waiting_records"][0]["since_ms"] // 1000) == (True, since_s)
    assert scrape("ottla_connect_task_stalled", connector="out", task=0) == 1
