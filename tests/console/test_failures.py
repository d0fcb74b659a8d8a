"""Tests for what pages show while brokers or coordinators are unresponsive."""

import asyncio
import subprocess
import sys
from concurrent.futures import Future
from pathlib import Path
from typing import Any

import pytest

from ottla.client.connecting.attempt import Attempt
from ottla.console.watching import watcher
from ottla.console.watching.snapshot import Snapshot, take_snapshot
from ottla.overview import transactions
from ottla.overview.findings import Finding, Severity
from ottla.protocol.errors import ErrorCode
from ottla.testing import Kafka, broker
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
    raise attempt.timeout_error("listTransactions")


def test_a_page_timeout_does_not_mention_a_change(visitor: Visitor, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(transactions, "probe_brokers", time_out)
    shown = visitor.get("/transactions")
    assert shown.status == 504
    assert "The brokers did not respond in time." in shown.text
    assert "take effect" not in shown.text
    assert "callName" not in shown.text


def test_a_timed_out_change_warns_that_it_may_still_take_effect(
    visitor: Visitor, monkeypatch: pytest.MonkeyPatch
) -> None:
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
    assert "A transaction coordinator is not responding" in text
    assert "They will never complete" not in text


@pytest.mark.slow
def test_a_controller_in_an_unknown_state_is_neither_counted_as_down_nor_safe_to_stop(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=1) as cluster:
        cluster.nodes[101].kill()
        with console(cluster.bootstrap) as visitor:
            wait_until(lambda: "101 Unknown" in visitor.get("/").text, timeout_s=120)
            text = visitor.get("/").text
    assert "Controllers 0 of 1 known to be up" in text
    assert "Yes" not in text


@pytest.mark.integration
def test_pages_show_loading_until_the_first_poll_finishes(
    kafka: Kafka, monkeypatch: pytest.MonkeyPatch
) -> None:
    may_poll = Future[None]()

    async def slow_snapshot(*arguments: Any) -> Snapshot:
        await asyncio.wrap_future(may_poll)
        return await take_snapshot(*arguments)

    monkeypatch.setattr(watcher, "take_snapshot", slow_snapshot)
    monkeypatch.setattr(watcher, "_FIRST_S", 0)
    with console(kafka.bootstrap) as visitor:
        for path in ("/", "/map", "/topics", "/topics/vitals", "/groups", "/groups/ward", "/brokers/1"):
            shown = visitor.get(path)
            assert shown.text.startswith("Loading"), path
            assert 'http-equiv="refresh"' in shown.html
        assert visitor.get("/metrics", {"Accept": "text/plain"}).status == 503
        may_poll.set_result(None)
        wait_until(lambda: visitor.get("/").status, equals=200)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("severities", "badges"),
    [([Severity.INFO], "1 hint"), ([Severity.INFO, Severity.WARNING], "1 problem 1 hint")],
)
def test_a_hint_is_not_counted_as_a_problem(
    severities: list[Severity], badges: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    found = [Finding(severity, "Something happened.") for severity in severities]
    monkeypatch.setattr("ottla.console.watching.snapshot.findings", lambda _: found)
    with broker() as kafka, console(kafka.bootstrap) as visitor:
        text = visitor.get("/").text
    assert f"Overview {badges}" in text
    assert "Hint Something happened." in text
