"""Tests in which three real workers lose members, tasks and brokers under load."""

import os
import signal
from collections import Counter
from contextlib import ExitStack, suppress
from pathlib import Path
from random import Random

import pytest

from ottla.client.blocking import Consumer
from tests.support.nodes.our_cluster import OurCluster, our_cluster
from tests.system.connect.worker_process import WorkerProcess, distributed, lines_of

BROKERS = {
    "default.replication.factor": "3",
    "min.insync.replicas": "2",
    "num.partitions": "2",
    "offsets.topic.num.partitions": "2",
    "transaction.state.log.num.partitions": "2",
    "group.initial.rebalance.delay.ms": "0",
}
WORKERS = {
    "session.timeout.ms": "6000",
    "heartbeat.interval.ms": "500",
    "scheduled.rebalance.max.delay.ms": "0",
    "task.restart.backoff.max.ms": "1000",
    "consumer.session.timeout.ms": "6000",
    "consumer.heartbeat.interval.ms": "500",
}
FAULTS = (
    "kill a task",
    "kill a worker",
    "stop a worker",
    "kill a broker",
    "change the tasks",
    "freeze a worker",
)


class Deployment:
    """Copies numbers through a topic into a file."""

    def __init__(self, directory: Path, cluster: OurCluster, workers: list[WorkerProcess], seed: int) -> None:
        self.limit_file, self.sink = directory / "limit", directory / "sink"
        self.cluster, self.workers, self.random = cluster, workers, Random(seed)
        self.limit_file.write_text("1000000")
        self.put_source(4)
        workers[0].put("out", "FileStreamSink", file=self.sink, topics="numbers", tasks_max=2)
        self.wait_for_progress()

    def put_source(self, tasks: int) -> None:
        worker = self.random.choice(self.workers)
        worker.put("in", "ill.Numbers", topic="numbers", limit_file=self.limit_file, tasks_max=tasks)

    def inject(self, fault: str) -> None:
        worker, broker = (
            self.random.choice(self.workers),
            self.random.choice(list(self.cluster.nodes.values())),
        )
        match fault:
            case "kill a task":
                processes = max((each.descendants() for each in self.workers), key=len)
                with suppress(ProcessLookupError):
                    os.kill(processes[-1], signal.SIGKILL)
            case "kill a worker" | "stop a worker":
                worker.stop(signal.SIGKILL if fault == "kill a worker" else signal.SIGTERM)
                self.wait_until_without(worker)
                worker.start()
            case "freeze a worker":  # its tasks go on for a while, as zombies
                worker.process.send_signal(signal.SIGSTOP)
                self.wait_until_without(worker)
                worker.process.send_signal(signal.SIGCONT)
            case "kill a broker":
                broker.kill()
                self.wait_for_progress()
                broker.start()
            case "change the tasks":
                self.put_source(self.random.randint(1, 3))
        self.wait_for_progress()

    def wait_until_without(self, absent: WorkerProcess) -> None:
        other = next(each for each in self.workers if each is not absent)

        def has_moved() -> bool:
            tasks = [*other.tasks("in"), *other.tasks("out")]
            return bool(tasks) and all(t["state"] == "RUNNING" and t["worker_id"] != absent.id for t in tasks)

        other.expect(has_moved)

    def wait_for_progress(self) -> None:
        count = len(set(lines_of(self.sink)))
        self.workers[0].expect(lambda: len(set(lines_of(self.sink))) > count + 200)

    def finish(self) -> list[str]:
        """End the source, wait until the sink has all numbers, and return them."""
        limit = 100 + max(int(line.split(":")[1]) for line in lines_of(self.sink)[:-1])
        self.limit_file.write_text(str(limit))
        numbers = [f"{column}:{number}" for column in range(4) for number in range(limit)]
        self.workers[0].expect(lambda: len(set(numbers) - set(lines_of(self.sink))), equals=0)
        return numbers


@pytest.mark.parametrize(
    ("support", "faults"),
    [
        ("enabled", ("kill a task", "stop a worker", "change the tasks")),
        *(pytest.param(each, FAULTS * 2, marks=pytest.mark.slow) for each in ("enabled", "disabled")),
    ],
    ids=["exactly once, briefly", "exactly once", "at least once"],
)
def test_no_record_is_lost_and_exactly_once_produces_no_duplicates(
    support: str, faults: tuple[str, ...], tmp_path: Path
) -> None:
    properties = distributed("workers", 3) | WORKERS | {"exactly.once.source.support": support}
    with our_cluster(tmp_path, combined=3, properties=BROKERS) as cluster, ExitStack() as stack:
        workers = [
            stack.enter_context(WorkerProcess(tmp_path, cluster.bootstrap, properties)) for _ in range(3)
        ]
        deployment = Deployment(tmp_path, cluster, [each.start() for each in workers], seed=1)
        for fault in faults:
            deployment.inject(fault)
        missing, found = set(deployment.finish()), Counter[str]()
        with Consumer(
            "numbers",
            bootstrap_servers=cluster.bootstrap,
            auto_offset_reset="earliest",
            isolation_level="read_committed",
        ) as consumer:
            while missing:
                values = [(record.value or b"").decode() for record in consumer.poll()]
                found.update(values)
                missing.difference_update(values)
    assert support == "disabled" or [value for value, count in found.items() if count > 1] == []
    assert not any("Traceback" in worker.log for worker in workers)
