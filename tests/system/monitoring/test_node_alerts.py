"""Tests that failures in a single node or its clients fire the expected alerts."""

import asyncio
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from ottla.cli.main import run
from ottla.client import TopicPartition
from ottla.client.blocking import Admin, Producer
from ottla.protocol.errors import ErrorCode
from tests.cli.test_status import hang_a_transaction
from tests.overview.letters import write_letters
from tests.support.console import console
from tests.support.nodes.ottla_node import OttlaNode, ottla_node
from tests.support.nodes.served import Served, serving
from tests.support.oracle.ports import free_ports
from tests.support.repeated import Repeated
from tests.system.backup.commands import ottla
from tests.system.connect.worker_process import WorkerProcess
from tests.system.e2e.failures.test_failing_disk import BIG, break_big_files, directories, two_directories
from tests.system.monitoring.prometheus import Prometheus, watching

pytestmark = [pytest.mark.slow, pytest.mark.needs("prometheus")]
_OWN_MOUNTS = ["unshare", "--map-root-user", "--mount"]


@contextmanager
def watched(directory: Path, *overrides: str) -> Iterator[tuple[Served, Prometheus]]:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with (
        serving(directory, f"ottla.metrics.listener={address}", *overrides) as node,
        watching(directory, [address]) as prometheus,
    ):
        yield node, prometheus


def test_a_failed_log_directory_raises_an_alert(tmp_path: Path) -> None:
    with watched(tmp_path, *two_directories(tmp_path)) as (node, prometheus):
        assert node.create("a") == node.create("b") == ErrorCode.NONE
        (topic,) = directories(node)[str(tmp_path / "two")][1]
        assert node.produce(topic, BIG) == ErrorCode.NONE
        prometheus.expect_none_of("OttlaLogDirectoryOffline")
        break_big_files(node)
        assert node.produce(topic) == ErrorCode.KAFKA_STORAGE_ERROR
        prometheus.expect("OttlaLogDirectoryOffline")


def test_a_corrupt_batch_that_stops_compaction_raises_an_alert(tmp_path: Path) -> None:
    with watched(tmp_path, "log.cleaner.backoff.ms=100") as (node, prometheus):
        assert node.create("a", cleanup_policy="compact", segment_bytes="1048576") == ErrorCode.NONE
        assert node.produce("a", 600_000) == ErrorCode.NONE
        prometheus.expect_none_of("OttlaCompactionStopped")
        (segment,) = tmp_path.glob("**/a-0/*.log")
        with segment.open("r+b") as file:
            file.seek(1_000)
            file.write(b"damage")
        assert node.produce("a", 600_000) == ErrorCode.NONE
        prometheus.expect("OttlaCompactionStopped")


def test_a_truncated_log_raises_an_alert(tmp_path: Path) -> None:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with (
        ottla_node(tmp_path / "node", overrides=[f"ottla.metrics.listener={address}"]) as node,
        watching(tmp_path, [address]) as prometheus,
    ):
        with Producer(bootstrap_servers=node.bootstrap) as producer:
            producer.send("a", b"72")
        prometheus.expect_none_of("OttlaReplicaShortened")
        node.stop()
        (segment,) = tmp_path.glob("**/a-0/*.log")
        segment.write_bytes(segment.read_bytes()[:-1])
        node.start()
        prometheus.expect("OttlaReplicaShortened")
        assert b"it ends at offset 0, but had been flushed up to offset 1" in node.output_since_start


def test_a_damaged_batch_raises_an_alert_once_a_consumer_reaches_it(tmp_path: Path) -> None:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    with (
        ottla_node(tmp_path / "node", overrides=[f"ottla.metrics.listener={address}"]) as node,
        watching(tmp_path, [address]) as prometheus,
    ):
        with Producer(bootstrap_servers=node.bootstrap) as producer:
            for dose in (b"10 mg", b"20 mg"):
                producer.send("a", dose)
        node.stop()
        (segment,) = tmp_path.glob("**/a-0/*.log")
        segment.write_bytes(segment.read_bytes().replace(b"10 mg", b"90 mg"))
        node.start()
        prometheus.expect_none_of("OttlaReplicaDamaged")

        assert node.process is not None
        assert not Served(node.port, node.process).fetch("a")
        prometheus.expect("OttlaReplicaDamaged")


def test_a_certificate_raises_an_alert_from_a_month_before_expiry_until_it_is_renewed(
    tmp_path: Path,
) -> None:
    issue = ["certificates", str(tmp_path), "node", "127.0.0.1", "localhost", "--days"]
    run([*issue, "29"])
    with watched(
        tmp_path,
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
        f"ssl.keystore.location={tmp_path}/node.pem",
        f"ssl.truststore.location={tmp_path}/authority.pem",
    ) as (_, prometheus):
        prometheus.expect("OttlaCertificateExpiresSoon")
        run([*issue, "31"])
        prometheus.expect_none_of("OttlaCertificateExpiresSoon")


def test_a_cpu_starved_node_raises_an_alert(tmp_path: Path) -> None:
    with watched(tmp_path) as (node, prometheus):

        def freeze() -> None:
            node.process.send_signal(signal.SIGSTOP)
            time.sleep(0.3)  # the fault
            node.process.send_signal(signal.SIGCONT)

        with Repeated(freeze, 0.1):
            prometheus.expect("OttlaNodeOverloaded")
        prometheus.expect_none_of("OttlaNodeOverloaded")


def test_a_transaction_that_stays_open_raises_an_alert(tmp_path: Path) -> None:
    with watched(tmp_path) as (node, prometheus):
        assert node.create("vitals") == ErrorCode.NONE
        bootstrap = f"127.0.0.1:{node.port}"
        with (
            Producer(
                bootstrap_servers=bootstrap, transactional_id="slow", transaction_timeout_ms=600_000
            ) as producer,
            producer.transaction(),
        ):
            producer.send("vitals", b"72")
            prometheus.expect("OttlaTransactionOpenTooLong")
        prometheus.expect_none_of("OttlaTransactionOpenTooLong")


def test_a_hanging_transaction_raises_an_alert_until_it_is_aborted(tmp_path: Path) -> None:
    with watched(tmp_path, "transaction.partition.verification.enable=false") as (node, prometheus):
        assert node.create("vitals") == ErrorCode.NONE
        bootstrap = f"127.0.0.1:{node.port}"
        asyncio.run(hang_a_transaction(bootstrap, "vitals"))
        prometheus.expect("OttlaTransactionHanging")
        place = "--topic", "vitals", "--partition", "0", "--start-offset", "0"
        assert run(["transactions", "--bootstrap-server", bootstrap, "abort", *place]) == 0
        prometheus.expect_none_of("OttlaTransactionHanging")


def test_a_task_that_keeps_failing_raises_an_alert(tmp_path: Path) -> None:
    with serving(tmp_path) as node:
        assert node.create("vitals") == node.produce("vitals") == ErrorCode.NONE
        properties = {"offset.storage.file.filename": "o"}
        with (
            WorkerProcess(tmp_path, f"127.0.0.1:{node.port}", properties).start() as worker,
            watching(tmp_path, [], [worker.id]) as prometheus,
        ):
            converter = "org.apache.kafka.connect.json.JsonConverter"  # the record is not JSON
            worker.put(
                "out", "FileStreamSink", file=tmp_path / "lines", topics="vitals", value_converter=converter
            )
            prometheus.expect("OttlaConnectTaskFailed")


def test_a_group_that_does_not_read_old_records_raises_two_alerts(tmp_path: Path) -> None:
    with serving(tmp_path) as node:
        assert node.create("vitals") == ErrorCode.NONE
        assert node.produce("vitals", timestamp=int(time.time() - 600) * 1000) == ErrorCode.NONE
        bootstrap, partition = f"127.0.0.1:{node.port}", TopicPartition("vitals", 0)
        with (
            Admin(bootstrap_servers=bootstrap) as admin,
            console(bootstrap) as visitor,
            watching(tmp_path, [], [visitor.url.removeprefix("http://")]) as prometheus,
        ):
            admin.alter_group_offsets("nurses", {partition: 0})
            prometheus.expect("OttlaGroupBehind", "OttlaGroupStuck")
            admin.alter_group_offsets("nurses", {partition: 1})
            prometheus.expect_none_of("OttlaGroupBehind", "OttlaGroupStuck")


def test_a_dead_letter_raises_an_alert_until_it_is_closed(tmp_path: Path) -> None:
    with serving(tmp_path) as node:
        bootstrap = f"127.0.0.1:{node.port}"
        write_letters(bootstrap, "failed", None)
        with (
            console(bootstrap) as visitor,
            watching(tmp_path, [], [visitor.url.removeprefix("http://")]) as prometheus,
        ):
            prometheus.expect("OttlaDeadLettersOpen")
            prometheus.expect_none_of("OttlaDeadLetterExpiring")
            with Admin(bootstrap_servers=bootstrap) as admin:
                admin.alter_configs("failed", {"retention.ms": 86_400_000})
            prometheus.expect("OttlaDeadLetterExpiring")
            assert run(["dead-letters", "discard", "failed", bootstrap, "--all", "--yes"]) == 0
            prometheus.expect_none_of("OttlaDeadLettersOpen", "OttlaDeadLetterExpiring")


def test_an_old_restore_point_raises_an_alert_until_the_next_backup(tmp_path: Path) -> None:
    with serving(tmp_path) as node:
        bootstrap = f"127.0.0.1:{node.port}"
        with Producer(bootstrap_servers=bootstrap) as producer:
            producer.send("_backup-status", '{"time_ms": 1, "age_max_ms": 1, "omissions": 0}')
        with (
            console(bootstrap) as visitor,
            watching(tmp_path, [], [visitor.url.removeprefix("http://")]) as prometheus,
        ):
            prometheus.expect("OttlaBackupFailing")
            assert "The backup has not created a restore point" in visitor.get("/").html
            ottla("backup", "run", tmp_path / "backup", bootstrap)
            prometheus.expect_none_of("OttlaBackupFailing")
        assert "The latest restore point is" in ottla("status", bootstrap)


class _NodeOnSmallDisk(OttlaNode):
    def command(self) -> list[str]:
        script = 'mkdir "$0" && mount -t tmpfs -o size=16m none "$0" && exec "$@"'
        return [*_OWN_MOUNTS, "sh", "-c", script, str(self.directory / "data"), *super().command()]


@pytest.mark.needs("unshare")
def test_a_disk_that_is_filling_up_raises_an_alert(tmp_path: Path) -> None:
    if subprocess.run([*_OWN_MOUNTS, "true"]).returncode:
        pytest.skip("this user may not mount a small file system")
    address = f"127.0.0.1:{free_ports(1)[0]}"
    # The records have old timestamps, so retention would free the disk.
    node = _NodeOnSmallDisk(tmp_path, overrides=[f"ottla.metrics.listener={address}", "log.retention.ms=-1"])
    try:
        node.start()
        assert node.process is not None
        served = Served(node.port, node.process)
        with watching(tmp_path, [address]) as prometheus:
            assert served.create("vitals") == ErrorCode.NONE
            prometheus.expect_none_of("OttlaDiskAlmostFull")
            for _ in range(15):
                assert served.produce("vitals", 1_020_000) == ErrorCode.NONE
            prometheus.expect("OttlaDiskAlmostFull", "OttlaDiskFull")
            assert served.produce("vitals") == ErrorCode.KAFKA_STORAGE_ERROR
            assert run(["status", f"127.0.0.1:{node.port}"]) == 3
    finally:
        node.kill()
