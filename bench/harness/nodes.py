"""Controls running nodes, and reads their CPU time and memory usage from the kernel."""

import multiprocessing
import os
import signal
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from functools import partial
from itertools import count
from pathlib import Path
from typing import NamedTuple, Self

from tests.support.frames import commit_error, commit_frame, produce_error, produce_frame
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.waiting import wait_until

from bench.harness.figures import CPU_TIME, TIME, Figures
from bench.loads.client import BlockingClient
from ottla.protocol.wire.messages.create_topics_request import (
    CreatableReplicaAssignment,
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
)
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest, DeleteTopicState
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest

TIMEOUT_S = 120
POLL_S = 0.002
"""The polling interval. It is short because it adds to the measured times."""

ROOT = Path(__file__).parents[2]
_NO_CONFIGS: Mapping[str, str] = {}
_CLOSING_S = 300
_names = count()


class Usage(NamedTuple):
    """What some work cost, in seconds."""

    took_s: float
    nodes_s: float
    machine_s: float
    """The CPU time of all processes and of the kernel."""


class Nodes:
    """A cluster's nodes. When used as a context manager, it kills them on exit."""

    def __init__(self, each: Sequence[OttlaNode], controllers: Sequence[OttlaNode] = ()) -> None:
        """`each` lists the brokers, and `controllers` lists the dedicated controllers."""
        self.each = each
        self.controllers = controllers
        self.port = each[0].port
        self.bootstrap = ",".join(node.bootstrap for node in each)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def start(self) -> None:
        """Start all nodes and wait until they accept connections."""
        for node in (*self.controllers, *self.each):
            node.launch()
        for node in self.each:
            wait_until(partial(_accepts_connections, node), timeout_s=TIMEOUT_S, interval_s=POLL_S)

    def stop(self) -> None:
        """Shut down all nodes cleanly. The timeout is long, since a node may have 10,000 logs to close."""
        for node in self.each:
            node.send(signal.SIGTERM)
            wait_until(partial(_has_exited, node), timeout_s=_CLOSING_S, interval_s=POLL_S)
        self.kill()

    def kill(self) -> None:
        for node in (*self.each, *self.controllers):
            node.kill()

    @property
    def cpu_s(self) -> float:
        """The total user and system time that the nodes have used, in seconds."""
        return sum(map(cpu_s, (*self.each, *self.controllers)))

    def usage(self, work: Callable[[], object]) -> Usage:
        """Run `work`, and return what was used meanwhile."""
        idle_before_s = idle_s()
        nodes_before_s = self.cpu_s
        began_s = time.perf_counter()
        work()

        took_s = time.perf_counter() - began_s
        busy_s = took_s - (idle_s() - idle_before_s)
        return Usage(took_s, self.cpu_s - nodes_before_s, busy_s * multiprocessing.cpu_count())

    def timed(self, work: Callable[[], object]) -> Figures:
        """Run `work`, and return the elapsed time and the CPU time that the nodes used meanwhile."""
        usage = self.usage(work)
        return {TIME: usage.took_s, CPU_TIME: usage.nodes_s}

    def pids(self) -> list[int]:
        return [node.process.pid for node in (*self.each, *self.controllers) if node.process is not None]

    def memory_mb(self, kind: str = "Rss") -> float:
        return memory_mb(self.pids(), kind)

    def create(
        self,
        names: Sequence[str],
        partitions: int = 1,
        configs: Mapping[str, str] = _NO_CONFIGS,
        *,
        replicas: int | None = None,
    ) -> None:
        """Create all topics in one request. By default, every node replicates every partition."""
        pairs = [CreatableTopicConfig(name=name, value=value) for name, value in configs.items()]
        topics = [self._topic(name, partitions, pairs, replicas) for name in names]
        with closing(self.client()) as client:
            response = client.ask(CreateTopicsRequest(topics=topics, timeout_ms=120_000))

        errors = [topic.error_message for topic in response.topics if topic.error_code]
        if errors:
            raise RuntimeError(f"the topics could not be created: {errors[0]}")

    @contextmanager
    def topic(self, partitions: int = 1, configs: Mapping[str, str] = _NO_CONFIGS) -> Iterator[str]:
        """Create a temporary topic. Deleting it afterwards frees its share of the page cache."""
        name = f"bench-{next(_names)}"
        self.create([name], partitions, configs)
        yield name
        with closing(self.client()) as client:
            client.ask(DeleteTopicsRequest(topics=[DeleteTopicState(name=name)], timeout_ms=60_000))

    def append(self, topic: str, size: int, acks: int = 1) -> None:
        """Append one record, retrying until the topic has a leader."""
        frame = produce_frame(topic, size, acks)
        with closing(self.client()) as client:
            wait_until(
                lambda: not produce_error(client.exchange(frame)), timeout_s=TIMEOUT_S, interval_s=POLL_S
            )

    def commit(self, group: str) -> None:
        """Commit one offset, retrying until the group has a coordinator."""

        def committed() -> bool:
            client.ask(FindCoordinatorRequest(coordinator_keys=[group]))
            return not commit_error(client.exchange(commit_frame(group)))

        with closing(self.client()) as client:
            wait_until(committed, timeout_s=TIMEOUT_S, interval_s=POLL_S)

    def client(self) -> BlockingClient:
        return BlockingClient(self.port)

    def _topic(
        self, name: str, partitions: int, configs: list[CreatableTopicConfig], replicas: int | None
    ) -> CreatableTopic:
        """Build a topic whose leaders rotate across the nodes, starting with the node at `port`."""
        if len(self.each) == 1:
            return CreatableTopic(name=name, num_partitions=partitions, replication_factor=1, configs=configs)

        ids = range(1, len(self.each) + 1)
        assignments = [
            CreatableReplicaAssignment(
                partition_index=index, broker_ids=[*ids[turn:], *ids[:turn]][:replicas]
            )
            for index in range(partitions)
            for turn in [index % len(ids)]
        ]
        return CreatableTopic(
            name=name, num_partitions=-1, replication_factor=-1, assignments=assignments, configs=configs
        )


def cpu_s(node: OttlaNode) -> float:
    """Return a node's user and system time, using the clock id that clock_getcpuclockid(3) would."""
    return 0.0 if node.process is None else time.clock_gettime(~node.process.pid << 3 | 2)


def idle_s() -> float:
    """Return the average idle time per core, including I/O wait."""
    idle, waiting = map(int, Path("/proc/stat").read_text().split()[4:6])
    return (idle + waiting) / os.sysconf("SC_CLK_TCK") / multiprocessing.cpu_count()


def memory_mb(pids: Sequence[int], kind: str) -> float:
    """Return the processes' resident memory. `Pss` splits each shared page among the processes using it."""
    lines = [line for pid in pids for line in Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()]
    return sum(int(line.split()[1]) for line in lines if line.startswith(f"{kind}:")) * 1024 / 1e6


def _has_exited(node: OttlaNode) -> bool:
    return node.process is None or node.process.poll() is not None


def _accepts_connections(node: OttlaNode) -> bool:
    if _has_exited(node):
        raise RuntimeError(f"the node ended: {node.output.read_text()[-500:]}")
    try:
        BlockingClient(node.port).close()
    except OSError:
        return False
    return True
