"""Tests for real workers with unusual plugins, invalid settings and corrupt topics."""

import signal
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from uuid import uuid4

import pytest

from ottla.client.blocking import Admin
from ottla.testing import Kafka
from tests.support.nodes.our_cluster import our_cluster
from tests.support.waiting import wait_until
from tests.system.connect.worker_process import WorkerProcess, distributed

Create = Callable[..., WorkerProcess]
HEAVY = """
import os
from ottla.connect import Secret, Source

with open("importers", "a") as file:
    print(os.getpid(), file=file)

class Heavy(Source):
    pin: Secret
    "Opens it."

    def poll(self):
        return []
"""
IDLE = {"topic": "idle", "records_max": 0}


@pytest.fixture
def group() -> str:
    return uuid4().hex


@pytest.fixture
def create(tmp_path: Path, kafka: Kafka, group: str) -> Iterator[Create]:
    """Makes workers of one group. Underscores in keys stand for dots."""

    def worker(**keys: str) -> WorkerProcess:
        more = {key.replace("_", "."): text for key, text in keys.items()}
        return stack.enter_context(WorkerProcess(tmp_path, kafka.bootstrap, distributed(group) | more))

    with ExitStack() as stack:
        yield worker


def expect_running(worker: WorkerProcess, name: str, count: int = 1) -> None:
    worker.expect(lambda: [task["state"] for task in worker.tasks(name)], equals=["RUNNING"] * count)


def status_text(worker: WorkerProcess, name: str) -> str:
    return str(worker.request("GET", f"/connectors/{name}/status")[1])


def test_a_function_can_be_used_as_a_transformation(create: Create, tmp_path: Path, kafka: Kafka) -> None:
    worker, topic = create().start(), kafka.topic()
    (file := tmp_path / "in").write_text("one\n")
    worker.put(
        "in", "FileStreamSource", file=file, topic=topic, transforms="f", transforms_f_type="ill.shout"
    )
    assert [record.value for record in kafka.read(topic, 1, timeout_ms=60_000)] == [b"ONE"]


def test_a_removed_module_does_not_affect_other_connectors(create: Create, tmp_path: Path) -> None:
    (module := tmp_path / "old.py").write_text(
        "from ottla.connect import Source\nclass Old(Source):\n    def poll(self):\n        return []\n"
    )
    worker = create(plugin_path=str(tmp_path)).start()
    worker.put("old", "old.Old")
    expect_running(worker, "old")
    module.unlink()
    worker.put("other", "GeneratorSource", **IDLE)
    expect_running(worker, "other")


def test_a_fencing_failure_affects_only_its_own_connector(create: Create, tmp_path: Path) -> None:
    worker = create(exactly_once_source_support="enabled").start()
    worker.put("in", "GeneratorSource", **IDLE)
    expect_running(worker, "in")
    tls = {
        "admin_override_security_protocol": "SSL",
        "admin_override_ssl_truststore_location": tmp_path / "no",
    }
    worker.put("in", "GeneratorSource", **IDLE, **tls)
    worker.expect(lambda: "Failed to load SSL truststore" in status_text(worker, "in"))
    assert "Traceback" not in worker.log


def test_exactly_once_tasks_start_while_the_leader_is_in_preparing_mode(
    create: Create, tmp_path: Path
) -> None:
    leader = create(exactly_once_source_support="preparing").start()
    create(exactly_once_source_support="enabled").start()
    (tmp_path / "limit").touch()
    leader.put("in", "ill.Numbers", topic="idle", limit_file=tmp_path / "limit", tasks_max=2)
    expect_running(leader, "in", 2)


def test_partially_stored_task_configs_are_not_committed(create: Create, kafka: Kafka, group: str) -> None:
    worker = create().start()
    worker.put("in", "ill.Verbose", tasks_max=2)
    worker.expect(lambda: "FAILED" in status_text(worker, "in"))
    keys = [record.key for record in kafka.read(f"{group}-config", 3, timeout_ms=60_000)]
    assert keys[:3] == [b"connector-in", b"task-in-0", b"task-in-0"]


def test_submitting_a_connector_twice_does_not_rewrite_its_task_configs(
    create: Create, kafka: Kafka, group: str
) -> None:
    worker = create().start()
    for _ in range(2):
        worker.put("in", "GeneratorSource", **IDLE)
        expect_running(worker, "in")
    keys = [record.key for record in kafka.read(f"{group}-config", 4, timeout_ms=60_000)]
    assert keys == [b"connector-in", b"task-in-0", b"commit-in", b"restart-connector-in"]


def test_tasks_exit_when_their_worker_freezes(create: Create, kafka: Kafka) -> None:
    worker = create(session_timeout_ms="6000").start()
    worker.put("in", "GeneratorSource", **IDLE)
    expect_running(worker, "in")
    worker.process.send_signal(signal.SIGSTOP)
    worker.expect(lambda: "The worker is not responding" in worker.log)
    worker.process.send_signal(signal.SIGCONT)
    worker.expect(lambda: worker.log.count("Starting task in-0") > 1)


def test_a_worker_with_different_topics_cannot_join(create: Create, group: str) -> None:
    create().start()
    stranger = create(config_storage_topic=f"{group}-other").launch()
    assert stranger.process.wait(60) == 1
    assert "workers with different topics" in stranger.log


def test_a_worker_warns_when_another_group_uses_its_topics(create: Create, group: str) -> None:
    worker = create().start()
    worker.put("in", "GeneratorSource", **IDLE)
    other = create(group_id=f"{group}-other").start()
    worker.expect(lambda: "another group.id" in worker.log + other.log)


def test_changes_are_rejected_after_the_configs_are_deleted(create: Create, kafka: Kafka, group: str) -> None:
    worker, topic = create().start(), f"{group}-config"
    worker.put("in", "GeneratorSource", **IDLE)
    expect_running(worker, "in")
    with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        admin.delete_topics([topic])
        admin.create_topic(topic, 1, 1, configs={"cleanup.policy": "compact"})
    status, text = worker.request("PUT", "/connectors/in/pause")
    assert (status, f"The topic {topic} was deleted" in text) == (500, True)
    assert worker.request("GET", "/connectors/in/config")[0] == 200


@pytest.mark.parametrize(
    ("key", "text"),
    [
        ("heartbeat.interval.ms", "10000"),
        ("config.storage.topic", ""),
        ("value.converter", "io.AvroConverter"),
        ("plugin.path", "missing"),
        ("producer.linger.ms", "soon"),
        ("consumer.max.poll.records", "many"),
    ],
)
def test_a_worker_reports_which_setting_is_unusable(create: Create, key: str, text: str) -> None:
    worker = create(**{key: text}).launch()
    name = key.removeprefix("producer.").removeprefix("consumer.")
    assert (worker.process.wait(60), name in worker.log) == (1, True)


def test_a_worker_can_leave_authentication_to_its_connectors(create: Create) -> None:
    create(producer_security_protocol="SASL_PLAINTEXT", producer_sasl_mechanism="PLAIN").start()


def test_a_worker_waits_for_its_brokers(create: Create) -> None:
    worker = create(bootstrap_servers="127.0.0.1:1", socket_connection_setup_timeout_ms="100").launch()
    worker.expect(lambda: worker.log.count("Trying again") > 1)
    assert worker.stop() == 0


def test_a_worker_without_brokers_shows_its_tasks_as_unassigned_and_can_stop(
    tmp_path: Path, group: str
) -> None:
    with (
        our_cluster(tmp_path, combined=1, properties={"offsets.topic.replication.factor": "1"}) as cluster,
        WorkerProcess(tmp_path, cluster.bootstrap, distributed(group)).start() as worker,
    ):
        worker.put("in", "GeneratorSource", **IDLE)
        expect_running(worker, "in")
        next(iter(cluster.nodes.values())).kill()
        worker.expect(lambda: [task["state"] for task in worker.tasks("in")], equals=["UNASSIGNED"])
        assert worker.stop() == 0


def test_the_worker_describes_a_plugin_without_importing_it(create: Create, tmp_path: Path) -> None:
    (tmp_path / "heavy.py").write_text(HEAVY)
    worker = create(plugin_path=str(tmp_path)).start()
    worker.put("in", "heavy.Heavy", pin="1234")
    worker.stop()
    expect_running(worker.start(), "in")
    info = worker.request("GET", "/connectors/in")[1]
    key = worker.request("GET", "/connector-plugins/heavy.Heavy/config")[1][0]
    assert (info["type"], info["config"]["pin"], key["documentation"]) == ("source", "[hidden]", "Opens it.")
    assert (tmp_path / "importers").read_text().split().count(str(worker.process.pid)) == 0


def test_a_deleted_per_connector_offsets_topic_is_recreated(create: Create, kafka: Kafka, group: str) -> None:
    worker = create().start()
    worker.put("in", "GeneratorSource", **IDLE, offsets_storage_topic=f"{group}-own")
    expect_running(worker, "in")
    with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        admin.delete_topics([f"{group}-own"])
    worker.expect(lambda: worker.request("GET", "/connectors/in/offsets")[0], equals=200)


def test_deleted_connectors_leave_no_connections_to_their_offsets_topics(create: Create, group: str) -> None:
    worker = create().start()

    def sockets() -> int:
        return sum(path.is_socket() for path in Path(f"/proc/{worker.process.pid}/fd").iterdir())

    worker.put("lasting", "GeneratorSource", **IDLE)
    expect_running(worker, "lasting")
    before = sockets()
    for name in "abc":
        worker.put(name, "GeneratorSource", **IDLE, offsets_storage_topic=f"{group}-own")
        expect_running(worker, name)
        worker.expect(lambda: worker.request("DELETE", f"/connectors/{name}")[0], equals=204)  # noqa: B023
    wait_until(lambda: sockets() < before + 6)  # each connector had at least four


def test_a_worker_says_why_its_group_may_have_no_coordinator(tmp_path: Path, group: str) -> None:
    with (
        our_cluster(tmp_path, combined=1) as cluster,
        WorkerProcess(tmp_path, cluster.bootstrap, distributed(group)).launch() as worker,
    ):
        worker.expect(lambda: "offsets.topic.replication.factor" in worker.log)


def test_deleting_an_offset_for_a_sink_that_never_ran_requires_a_topic(
    create: Create, kafka: Kafka, group: str
) -> None:
    worker = create().start()
    config = {"connector.class": "FileStreamSink", "topics": "idle"}
    worker.request(
        "POST", "/connectors", {"name": group + "-a", "config": config, "initial_state": "STOPPED"}
    )
    for topic, status in ((kafka.topic(), 200), ("", 400)):
        offsets = [{"partition": {"kafka_topic": topic, "kafka_partition": 0}, "offset": None}]
        assert worker.request("PATCH", f"/connectors/{group}-a/offsets", {"offsets": offsets})[0] == status


CHECKING = """
import pathlib, time
from ottla.connect import Source

class Checking(Source):
    def check_offset(self, partition, offset):
        pathlib.Path("checking").touch()
        while pathlib.Path("checking").exists():
            time.sleep(0.01)

    def poll(self):
        return []
"""


def test_offsets_are_not_changed_if_the_source_is_resumed_during_the_request(
    create: Create, tmp_path: Path
) -> None:
    (tmp_path / "checking_source.py").write_text(CHECKING)
    worker = create(plugin_path=str(tmp_path)).start()
    config = {"connector.class": "checking_source.Checking"}
    worker.request("POST", "/connectors", {"name": "a", "config": config, "initial_state": "STOPPED"})
    offsets = {"offsets": [{"partition": {"file": "a"}, "offset": {"line": 5}}]}
    with ThreadPoolExecutor() as threads:
        response = threads.submit(worker.request, "PATCH", "/connectors/a/offsets", offsets)
        worker.expect((tmp_path / "checking").exists)
        worker.request("PUT", "/connectors/a/resume")
        (tmp_path / "checking").unlink()
    assert response.result()[0] == 400
    assert worker.request("GET", "/connectors/a/offsets")[1] == {"offsets": []}


def test_a_task_that_is_slow_to_open_is_reported(create: Create, tmp_path: Path) -> None:
    worker = create(task_stuck_timeout_ms="600000").start()
    (gate := tmp_path / "gate").touch()
    worker.put("in", "ill.Slow", gate=gate)
    worker.expect(lambda: "has not started yet: it is waiting for the source's open" in worker.trace("in"))
    gate.unlink()
    expect_running(worker, "in")
