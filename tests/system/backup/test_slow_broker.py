"""Tests a backup of a real worker and registry, while one broker responds slowly to the backup."""

import json
import threading
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from itertools import count
from pathlib import Path

import pytest

from ottla.client.blocking import Admin, Producer
from ottla.testing import Kafka
from ottla.testing.loop_thread import LoopThread
from ottla.testing.registries import schema_registry
from tests.support.http_calls import call
from tests.support.nodes.ottla_node import ottla_node
from tests.support.nodes.our_cluster import OurCluster
from tests.support.oracle.ports import free_ports
from tests.system.backup.commands import committed, ottla
from tests.system.chaos.proxy import Proxies
from tests.system.connect.worker_process import WorkerProcess, distributed

OFFSETS, RECORDS, SCHEMAS, TYPED = "positions", "clock-offsets", "types", "schema-changes"
LEADERS = {OFFSETS: 2, RECORDS: 1, SCHEMAS: 1, TYPED: 2}
"""The topics that must be read earlier are on broker 2, which is the slow one."""
SETTINGS = {
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,BACKUP:PLAINTEXT",
    "offsets.topic.replication.factor": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    "transaction.state.log.num.partitions": "1",
}


@contextmanager
def registering_schemas(registry: str, bootstrap: str) -> Iterator[None]:
    """Keep registering schemas, and write each schema's id to a topic."""
    has_ended = threading.Event()

    def run() -> None:
        with Producer(bootstrap_servers=bootstrap) as producer:
            for number in count():
                schema = json.dumps({"type": "fixed", "name": "Hash", "size": number + 1})
                response = call(f"{registry}/subjects/hash-{number}/versions", "POST", {"schema": schema})
                producer.send(TYPED, str(response.body["id"]))
                if has_ended.wait(0.02):
                    return

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        has_ended.set()
        thread.join()


def back_up_running_cluster(directory: Path) -> None:
    fast, slow, behind_proxy = free_ports(3)
    with ExitStack() as stack:
        proxies = stack.enter_context(closing(Proxies()))
        proxies.relay(slow, behind_proxy, delay_s=0.3)
        cluster = OurCluster(directory, controllers=1, brokers=2, properties=SETTINGS)
        for node_id, port, advertised in ((1, fast, fast), (2, behind_proxy, slow)):
            clients = f"PLAINTEXT://{cluster.nodes[node_id].bootstrap}"
            cluster.nodes[node_id].overrides = [
                f"listeners={clients},BACKUP://127.0.0.1:{port}",
                f"advertised.listeners={clients},BACKUP://127.0.0.1:{advertised}",
            ]
        stack.callback(cluster.kill)
        cluster.start()

        with Admin(bootstrap_servers=cluster.bootstrap) as admin:
            for topic, leader in LEADERS.items():
                policy = "compact" if topic in (OFFSETS, SCHEMAS) else "delete"
                admin.create_topic(topic, assignment={0: [leader]}, configs={"cleanup.policy": policy})

        kafka = Kafka("127.0.0.1", cluster.nodes[1].port, stack.enter_context(closing(LoopThread())))
        registry = stack.enter_context(schema_registry(kafka, SCHEMAS))
        settings = distributed("workers") | {
            "offset.storage.topic": OFFSETS,
            "offset.flush.interval.ms": "20",
        }
        worker = stack.enter_context(WorkerProcess(directory, cluster.bootstrap, settings)).start()
        worker.put("clock", "GeneratorSource", topic=RECORDS, records_per_second=100)
        worker.expect(lambda: committed(cluster.bootstrap, OFFSETS))

        with registering_schemas(registry, cluster.bootstrap):
            ottla("backup", "run", directory / "backup", f"127.0.0.1:{fast}")


@pytest.mark.slow
def test_a_restore_skips_no_source_record_and_lacks_no_schema(tmp_path: Path) -> None:
    back_up_running_cluster(tmp_path)
    ottla("restore", "cluster", tmp_path / "backup", "--dir", tmp_path / "restored/data")

    with ottla_node(tmp_path / "restored") as node:
        values = {
            topic: [json.loads(value) for value in committed(node.bootstrap, topic) if value]
            for topic in (OFFSETS, SCHEMAS, TYPED)
        }
        assert values[OFFSETS][-1]["next"] <= len(committed(node.bootstrap, RECORDS))
        assert values[TYPED]
        assert set(values[TYPED]) <= {schema.get("id") for schema in values[SCHEMAS]}
