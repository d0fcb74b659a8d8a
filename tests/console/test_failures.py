"""What pages say while brokers or coordinators do not respond."""

import subprocess
import sys
from pathlib import Path

import pytest

from ottla.client.connecting.attempt import Attempt
from ottla.overview import transactions
from ottla.protocol.errors import ErrorCode
from tests.support.console import Visitor, console
from tests.support.nodes.our_cluster import our_cluster
from tests.support.nodes.served import serving
from tests.support.waiting import wait_until
from tests.system.e2e.failures.test_failing_disk import BIG, break_big_files, directories, two_directories

_CRASH = """
import os, sys
from ottla.client.blocking import Producer

producers = [Producer(bootstrap_servers=sys.argv[1], transactional_id=name) for name in ("t1", "t2")]
for producer in producers:
    producer.start()
    producer.begin_transaction()
    producer.send(sys.argv[2], b"waits")
os._exit(0)
"""
"""Leaves two transactions open, whose coordinators are in different directories."""


async def time_out(*_: object, **__: object) -> None:
    attempt = Attempt(0)
    attempt.tries = 1
    raise attempt.timed_out("listTransactions")


def test_the_timeout_of_a_page_speaks_of_no_change(visitor: Visitor, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(transactions, "probe_brokers", time_out)
    shown = visitor.get("/transactions")
    assert shown.status == 504
    assert "The brokers did not respond in time." in shown.text
    assert "take effect" not in shown.text
    assert "callName" not in shown.text


def test_a_change_that_timed_out_may_take_effect(visitor: Visitor, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ottla.overview.offset_resets.fetch_groups", time_out)
    shown = visitor.post("/groups/ward/offsets", plan="orders:0::1")
    assert "The brokers did not respond in time. The change may still take effect." in shown.text


@pytest.mark.integration
def test_a_transaction_whose_coordinator_has_lost_its_disk_is_still_shown(tmp_path: Path) -> None:
    with (
        serving(tmp_path, *two_directories(tmp_path), "transaction.state.log.num.partitions=2") as node,
        console(address := f"127.0.0.1:{node.port}") as visitor,
    ):
        assert node.create("a") == node.create("b") == ErrorCode.NONE
        (kept,), (lost,) = (directories(node)[str(tmp_path / each)][1] for each in ("one", "two"))
        subprocess.run([sys.executable, "-c", _CRASH, address, kept], check=True, timeout=60)
        break_big_files(node)
        assert node.produce(lost, BIG) == ErrorCode.KAFKA_STORAGE_ERROR
        wait_until(lambda: f"Unknown {kept}-0" in visitor.get("/transactions").text)
        text = visitor.get("/transactions").text
    assert "A coordinator of transactions does not respond" in text
    assert "Nothing will end them" not in text


@pytest.mark.slow
def test_a_controller_in_an_unknown_state_is_neither_counted_as_down_nor_free_to_stop(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=1) as cluster:
        cluster.nodes[101].kill()
        with console(cluster.bootstrap) as visitor:
            wait_until(lambda: "101 Unknown" in visitor.get("/").text, timeout_s=120)
            text = visitor.get("/").text
    assert "Controllers 0 of 1 known to be up" in text
    assert "Yes" not in text
