"""Tests for a standby process that follows a backup, and for the command that promotes it."""

import json
import shutil
from pathlib import Path

import pytest

from ottla.testing import broker
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.waiting import wait_until
from tests.system.backup.commands import committed, is_ready, ottla, standby
from tests.system.monitoring.prometheus import watching


def test_a_standby_survives_a_kill_and_is_promoted_without_the_store(tmp_path: Path) -> None:
    url = tmp_path / "backup"
    node = OttlaNode(tmp_path / "second")
    target = ("--dir", node.directory / "data")
    with broker() as kafka:
        kafka.produce("vitals", b"a")
        ottla("backup", "run", url, kafka.bootstrap)
        with standby(url, *target) as (_, address):
            wait_until(lambda: is_ready(address))
        kafka.produce("vitals", b"b")
        ottla("backup", "run", url, kafka.bootstrap)
    with standby(url, *target) as (process, address):
        wait_until(lambda: is_ready(address))
        shutil.rmtree(url)
        ottla("standby", "promote", *target)
        assert process.wait(60) == 0
    try:
        node.start()
        assert committed(node.bootstrap, "vitals") == [b"a", b"b"]
    finally:
        node.kill()


def test_promotion_uses_the_newer_of_the_standby_and_store_restore_points(tmp_path: Path) -> None:
    url = tmp_path / "backup"
    target = ("--dir", tmp_path / "second")

    def ends_with(store: Path) -> object:
        return json.loads(ottla("standby", "promote", store, *target, "--json"))["endOffsets"]["vitals"]

    with broker() as kafka:

        def back_up(value: bytes) -> None:
            kafka.produce("vitals", value)
            ottla("backup", "run", url, kafka.bootstrap)

        back_up(b"a")
        shutil.copytree(url, tmp_path / "snapshot")
        back_up(b"b")
        with standby(url, *target) as (_, address):
            wait_until(lambda: is_ready(address))
        back_up(b"c")
    assert ends_with(tmp_path / "snapshot") == [2]
    assert ends_with(url) == [3]


def test_a_three_node_standby_does_not_start_until_it_is_promoted(tmp_path: Path) -> None:
    with broker() as kafka:
        ottla("backup", "run", tmp_path / "backup", kafka.bootstrap)
    target = ("--dir", tmp_path / "second", "--nodes", 3)
    with standby(tmp_path / "backup", *target) as (_, address):
        wait_until(lambda: is_ready(address))
    assert "or promote the standby" in ottla("start", *target, "--port", 0, code=1)


def test_a_drill_promotes_a_copy_while_the_standby_keeps_following(tmp_path: Path) -> None:
    url = tmp_path / "backup"
    second = tmp_path / "second"
    node = OttlaNode(tmp_path / "drill")
    drill = ("standby", "drill", "--dir", node.directory / "data", "--from", second)
    with broker() as kafka:
        kafka.produce("vitals", b"a")
        ottla("backup", "run", url, kafka.bootstrap)
        assert "has no standby" in ottla(*drill, code=1)
        assert not (node.directory / "data").exists()
        with standby(url, "--dir", second) as (process, address):
            wait_until(lambda: is_ready(address))
            assert "its own directories" in ottla(
                "standby", "drill", "--dir", second, "--from", second, code=1
            )
            ottla(*drill)
            kafka.produce("vitals", b"Zacarias")
            ottla("backup", "run", url, kafka.bootstrap)
            wait_until(lambda: any(b"Zacarias" in log.read_bytes() for log in second.rglob("*.log")))
            assert process.poll() is None
    try:
        node.start()
        assert committed(node.bootstrap, "vitals") == [b"a"]
    finally:
        node.kill()


@pytest.mark.slow
@pytest.mark.needs("prometheus")
def test_a_standby_without_a_restore_point_raises_an_alert(tmp_path: Path) -> None:
    with (
        standby(tmp_path / "backup", "--dir", tmp_path / "second") as (_, address),
        watching(tmp_path, [], [address]) as prometheus,
    ):
        prometheus.expect("OttlaStandbyBehind")


def node_file(directory: Path) -> Path:
    properties = {
        "node.id": 1,
        "process.roles": "broker,controller",
        "listeners": "PLAINTEXT://127.0.0.1:1,CONTROLLER://127.0.0.1:2",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": "1@127.0.0.1:2",
        "log.dirs": directory / "second",
    }
    (directory / "node.properties").write_text(
        "".join(f"{key}={value}\n" for key, value in properties.items())
    )
    return directory / "node.properties"


def test_a_promotion_with_other_brokers_loads_the_missing_logs_from_the_backup(tmp_path: Path) -> None:
    url = tmp_path / "backup"
    config = ("--config", node_file(tmp_path))
    with broker() as kafka:
        topic = kafka.topic(2)
        for partition in range(2):
            kafka.produce(topic, b"a", partition=partition)
        ottla("backup", "run", url, kafka.bootstrap)
    with standby(url, *config, "--brokers=1,2") as (_, address):
        wait_until(lambda: is_ready(address))

    [point] = json.loads(ottla("standby", "list", *config, "--json"))["restorePoints"]
    options = (*config, "--brokers=1", f"--at={point}", "--json")
    assert "add the URL" in ottla("standby", "promote", *options, code=1)
    ottla("standby", "promote", url, *options)
    assert len([log for log in tmp_path.glob(f"second/{topic}-*/*.log") if log.stat().st_size]) == 2


def test_a_standby_must_name_its_brokers_because_the_first_site_may_grow(tmp_path: Path) -> None:
    arguments = ("standby", "run", tmp_path / "backup", "--config", node_file(tmp_path))
    assert "--brokers" in ottla(*arguments, code=1)
