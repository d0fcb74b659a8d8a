"""Tests for applications that run on Windows Python against a broker on Linux."""

import json
import signal
import subprocess
from collections import Counter
from collections.abc import Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from ottla.client import Topic
from ottla.client.blocking import Admin, Producer
from ottla.testing import Kafka, broker, schema_registry
from tests.support.oracle.ports import free_ports
from tests.support.secured import secured_node
from tests.support.waiting import wait_until
from tests.system.windows.wine import INSIDE, Wine

pytestmark = [pytest.mark.slow, pytest.mark.needs("wine")]
PYTEST = ("-m", "pytest", "--noconftest", "-o", "pythonpath=", "-p", "no:cacheprovider", "-q", "--tb=short")
VISITS = Topic("visits", key=str, value=str)
TOTALS = Topic("totals", key=str, value=int)


@pytest.fixture
def kafka() -> Iterator[Kafka]:
    with broker(
        group_initial_rebalance_delay_ms=0,
        group_streams_initial_rebalance_delay_ms=0,
        group_streams_min_heartbeat_interval_ms=500,
        group_streams_heartbeat_interval_ms=500,
        share_coordinator_state_topic_num_partitions=1,
    ) as running:
        yield running


def test_features_that_do_not_need_a_broker_work(wine: Wine) -> None:
    wine.output(*PYTEST, INSIDE / "without_broker.py")


def test_the_clients_work(wine: Wine, kafka: Kafka) -> None:
    [port] = free_ports(1)
    with schema_registry(kafka) as url:
        variables = {"BROKER": kafka.bootstrap, "REGISTRY": url, "PORT": str(port)}
        Wine(wine.variables | variables).output(*PYTEST, INSIDE / "with_broker.py")


@pytest.mark.needs("java", "openssl")
def test_a_client_authenticates_with_each_key_store_and_mechanism(wine: Wine, tmp_path: Path) -> None:
    with secured_node(tmp_path, "ottla") as node:
        for command in (
            "openssl pkcs12 -export -in client.pem -out client.p12 -passout pass:secret",
            "keytool -importkeystore -srckeystore client.p12 -srcstorepass secret"
            " -destkeystore client.jks -deststoretype JKS -deststorepass secret",
        ):
            subprocess.run(command.split(), cwd=tmp_path, check=True)
        variables = {"TLS": node.tls, "SASL": node.sasl, "TOKEN": node.new_token(), "KEYS": f"Z:{tmp_path}"}
        Wine(wine.variables | variables).output(*PYTEST, INSIDE / "with_secure_broker.py")


@dataclass
class Counting:
    """Programs of `inside/counter.py`, and the records that they must count."""

    wine: Wine
    kafka: Kafka
    directory: Path
    sent: Counter[str] = field(default_factory=Counter)

    def python(self) -> Wine:
        [port] = free_ports(1)
        settings = {"bootstrap_servers": self.kafka.bootstrap, "application_server": f"localhost:{port}"}
        variables = {"SETTINGS": json.dumps(settings), "OTTLA_STATE_DIR": f"Z:{self.directory}/año"}
        return Wine(self.wine.variables | variables)

    def started(self, name: str) -> AbstractContextManager["subprocess.Popen[bytes]"]:
        return self.python().started(INSIDE / "counter.py", log=self.directory / f"{name}.log")

    def command(self, *words: str) -> str:
        return self.python().output(INSIDE / "counter.py", *words)

    def send(self, count: int) -> None:
        with Producer(bootstrap_servers=self.kafka.bootstrap) as producer:
            for number in range(count):
                key = f"bed-{number % 50}"
                producer.enqueue(VISITS, "", key=key)
                self.sent[key] += 1

    def wait_for_exact_counts(self) -> None:
        wait_until(
            lambda: {record.key: record.value for record in self.kafka.read(TOTALS)},
            equals=dict(self.sent),
            timeout_s=180,
            interval_s=0.5,
            details=self.logs,
        )

    def logs(self) -> str:
        return "".join(log.read_text(errors="replace") for log in sorted(self.directory.glob("*.log")))


@pytest.fixture
def counting(wine: Wine, kafka: Kafka, tmp_path: Path) -> Counting:
    with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        for topic in (VISITS, TOTALS):
            admin.create_topic(topic, partitions=2)
    return Counting(wine, kafka, tmp_path)


def test_a_killed_application_keeps_its_state_and_counts_each_record_once(counting: Counting) -> None:
    creation_times = set()
    for start in range(4):
        with counting.started(str(start)) as process:
            counting.send(100)
            counting.wait_for_exact_counts()
            creation_times.add((counting.directory / "año/1/counter/0_0/valid-for").stat().st_mtime_ns)
            counting.send(5_000)
            process.kill()
    assert len(creation_times) == 1
    assert not (counting.directory / "año/2").exists()


def test_two_programs_share_the_tasks_and_answer_queries(counting: Counting) -> None:
    counting.send(100)
    with counting.started("first"), counting.started("second"):
        for program in ("1", "2"):
            state = counting.directory / "año" / program
            wait_until(lambda: list(state.glob("counter/0_?")), timeout_s=180, details=counting.logs)  # noqa: B023
        counting.send(100)
        counting.wait_for_exact_counts()
        assert json.loads(counting.command("query", "counts", "bed-7")) == 4


def test_an_application_can_be_reset_after_ctrl_c(counting: Counting) -> None:
    counting.send(100)
    with counting.started("only") as process:
        counting.wait_for_exact_counts()
        process.send_signal(signal.SIGINT)
        assert process.wait(60) == 0, counting.logs()
    assert "Traceback" not in counting.logs()
    assert "año" in counting.command("reset", "--execute")
    assert not (counting.directory / "año/1/counter").exists()
