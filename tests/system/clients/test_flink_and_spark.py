"""Tests that Flink and Spark copy each committed record exactly once, even when a broker and the job fail."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from ottla.client.blocking import Admin, Producer, read_topic
from tests.support.nodes.our_cluster import OurCluster, our_cluster
from tests.support.paths import ROOT
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow
TIMEOUT_S = 300


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[OurCluster]:
    with our_cluster(tmp_path, combined=3) as running:
        with Admin(bootstrap_servers=running.bootstrap) as admin:
            for topic in ("orders", "copies"):
                admin.create_topic(topic, 3, replication_factor=3)
        yield running


@contextmanager
def job(framework: str, cluster: OurCluster) -> Iterator[None]:
    """Run the framework's job in the cluster's directory, and kill it at the end."""
    main = f"{framework.title()}Copy"
    class_path = ["-cp", f"{ROOT}/build/peers/{framework}/*:."]
    source = Path(__file__).parent / f"frameworks/{main}.java"
    subprocess.run(["javac", "-proc:none", *class_path, "-d", cluster.directory, source], check=True)
    flags = ["-XX:TieredStopAtLevel=1", "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED"]
    command = ["java", *flags, f"-Djava.io.tmpdir={cluster.directory}", *class_path, main, cluster.bootstrap]
    with subprocess.Popen(command, cwd=cluster.directory) as process:
        try:
            yield
        finally:
            process.kill()


def write_orders(cluster: OurCluster, numbers: range) -> None:
    """Commit these orders, after a transaction that is aborted."""
    with Producer(bootstrap_servers=cluster.bootstrap, transactional_id="doctor") as producer:
        with suppress(InterruptedError), producer.transaction():
            producer.send("orders", "-1")
            raise InterruptedError
        with producer.transaction():
            for number in numbers:
                producer.enqueue("orders", str(number), key=str(number))


def in_topic(cluster: OurCluster) -> list[int]:
    return sorted(int(row["value"]) for row in read_topic("copies", bootstrap_servers=cluster.bootstrap))


def in_files(cluster: OurCluster) -> list[int]:
    """Return the orders in the files that Spark's log has committed."""
    copies = cluster.directory / "copies"
    entries = [
        line for log in copies.glob("_spark_metadata/[0-9]*") for line in log.read_text().splitlines()[1:]
    ]
    files = {copies / Path(json.loads(entry)["path"]).name for entry in entries}
    return sorted(int(order) for file in files for order in file.read_text().split())


@pytest.mark.needs("peer-flink")
def test_flink_copies_each_committed_record_once(cluster: OurCluster) -> None:
    write_orders(cluster, range(100))
    with job("flink", cluster):
        wait_until(lambda: in_topic(cluster), timeout_s=TIMEOUT_S, interval_s=1)
        cluster.nodes[1].kill()
        write_orders(cluster, range(100, 200))
        wait_until(lambda: in_topic(cluster), equals=[*range(200)], timeout_s=TIMEOUT_S, interval_s=1)


@pytest.mark.needs("peer-spark")
def test_spark_copies_each_committed_record_once(cluster: OurCluster) -> None:
    write_orders(cluster, range(100))
    with job("spark", cluster):
        wait_until(lambda: in_files(cluster), timeout_s=TIMEOUT_S, interval_s=1)
        cluster.nodes[1].kill()
        write_orders(cluster, range(100, 200))
    with job("spark", cluster):
        write_orders(cluster, range(200, 300))
        wait_until(lambda: in_files(cluster), equals=[*range(300)], timeout_s=TIMEOUT_S, interval_s=1)
