"""Tests that the tiered storage alerts fire when the store is unavailable."""

from functools import partial
from pathlib import Path
from typing import Any

import pytest

from ottla.client.blocking import Admin, Consumer, Producer
from tests.support.repeated import Repeated
from tests.support.waiting import wait_until
from tests.system.monitoring.test_node_alerts import watched
from tests.system.tiering.tiered_cluster import QUICK, TIERED

pytestmark = [pytest.mark.slow, pytest.mark.needs("prometheus")]
_ALERTS = "OttlaUploadsBehind", "OttlaDiskFillsWithoutUploads", "OttlaRemoteReadsFail"


def _read(reader: Consumer[Any, Any]) -> None:
    reader.poll(timeout_ms=100)


def test_an_unavailable_store_raises_the_tiering_alerts_except_for_a_delayed_topic(tmp_path: Path) -> None:
    store = tmp_path / "store"
    settings = [f"{name}={value}" for name, value in QUICK.items()]
    with watched(tmp_path, f"ottla.remote.log.storage.url={store}", *settings) as (node, prometheus):
        bootstrap = f"127.0.0.1:{node.port}"
        delayed = {"local.retention.bytes": "-2", "remote.copy.lag.ms": "86400000"}
        configs = TIERED | {"internal.segment.bytes": "1000000"}
        with Admin(bootstrap_servers=bootstrap) as admin:
            admin.create_topic("vitals", configs=configs)
            admin.create_topic("delayed", configs=configs | delayed)
        with Producer(bootstrap_servers=bootstrap) as producer:

            def write() -> None:
                for topic in ("vitals", "delayed"):
                    producer.send(topic, bytes(600_000))
                producer.flush()

            with Repeated(write, 0.2):
                wait_until(lambda: len(list(store.glob("*/0/*.log"))) > 3)
                hidden = store.rename(tmp_path / "hidden")
                with (
                    Consumer("vitals", bootstrap_servers=bootstrap, auto_offset_reset="earliest") as reader,
                    Repeated(partial(_read, reader), 0.1),
                ):
                    prometheus.expect(*_ALERTS)
        [summary] = prometheus.summaries("OttlaUploadsBehind")
        assert "vitals-0" in summary
        hidden.rename(store)
        prometheus.expect_none_of(*_ALERTS)
