"""A broker and a worker in separate processes, and the outages that a connector must survive."""

import signal
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Protocol

from ottla.testing import Kafka
from ottla.testing.loop_thread import LoopThread
from tests.support.nodes.ottla_node import OttlaNode, ottla_node
from tests.support.oracle.ports import free_ports
from tests.system.chaos.proxy import Proxies
from tests.system.connect.worker_process import WorkerProcess, distributed

OUTAGES: Final = ("system", "worker", "broker", "network")
_OUTAGE_S: Final = 1.0
_BROKER: Final = (
    "offsets.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
    "group.initial.rebalance.delay.ms=0",
    "group.min.session.timeout.ms=1000",
)
_WORKER: Final = {
    "session.timeout.ms": "3000",
    "heartbeat.interval.ms": "500",
    "scheduled.rebalance.max.delay.ms": "0",
    "task.restart.backoff.max.ms": "1000",
    "consumer.session.timeout.ms": "3000",
    "consumer.heartbeat.interval.ms": "500",
}


class ExternalSystem(Protocol):
    """The system at the other end of a connector. It keeps its data and its port when it is killed."""

    def kill(self) -> None: ...

    def start(self) -> None: ...


@dataclass
class Deployment:
    """What runs a connector."""

    kafka: Kafka
    node: OttlaNode
    worker: WorkerProcess
    proxies: Proxies

    def through_network(self, port: int) -> int:
        """Return a port that leads to `port`, and that the outage `network` interrupts."""
        (relayed,) = free_ports(1)
        self.proxies.relay(relayed, port)
        return relayed

    def interrupt(self, outage: str, system: ExternalSystem) -> None:
        """Cause one of `OUTAGES`, and return when it has ended."""
        outages: dict[str, tuple[Callable[[], object], Callable[[], object]]] = {
            "system": (system.kill, system.start),
            "worker": (lambda: self.worker.stop(signal.SIGKILL), self.worker.start),
            "broker": (self.node.kill, self.node.start),
            "network": (self.proxies.block_all, self.proxies.disconnect_all),
        }
        begin, end = outages[outage]
        begin()
        time.sleep(_OUTAGE_S)
        end()


@contextmanager
def deployed(directory: Path, *broker_settings: str, **worker_keys: str) -> Iterator[Deployment]:
    """Start a broker and a distributed worker. In `worker_keys`, underscores stand for dots."""
    keys = distributed("workers") | _WORKER | {k.replace("_", "."): v for k, v in worker_keys.items()}
    with (
        ottla_node(directory / "broker", overrides=(*_BROKER, *broker_settings)) as node,
        closing(Proxies()) as proxies,
        closing(LoopThread()) as loop,
        WorkerProcess(directory, node.bootstrap, keys) as worker,
    ):
        yield Deployment(Kafka("127.0.0.1", node.port, loop), node, worker.start(), proxies)
