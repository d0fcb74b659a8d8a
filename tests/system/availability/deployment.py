"""Three controllers and three brokers with production settings: fsync, TLS, authentication and ACLs."""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterator
from contextlib import ExitStack, closing, contextmanager
from itertools import count
from pathlib import Path
from typing import Any, TypeVar

from ottla.client import Admin, Consumer, TopicPartition
from ottla.client.admin import DescribedPartition
from tests.support.certificates import create_certificates
from tests.support.nodes import production
from tests.support.nodes.our_cluster import START_S, OurCluster
from tests.support.waiting import wait_until
from tests.system.availability.machines import Machine, as_router

BROKERS = (1, 2, 3)
CONTROLLERS = (101, 102, 103)
_REPLICAS = {0: (1, 2, 3), 1: (2, 3, 1), 2: (3, 1, 2)}
PARTITIONS = tuple(_REPLICAS)
_JAVA_OPTIONS = "-Dauthorizer.log.level=INFO -Djdk.net.hosts.file=/etc/hosts"
"""Apache Kafka looks up the name of its address for each login, and the machines reach no name server."""
_PATIENT_START = {"initial.broker.registration.timeout.ms": str(START_S * 1000)}
"""On a busy machine, Apache Kafka's controllers start for longer than a broker waits by default."""
_Result = TypeVar("_Result")


class Deployment:
    """A cluster, and the machines of its nodes. Without machines, all nodes listen at 127.0.0.1."""

    def __init__(self, cluster: OurCluster, machines: dict[int, Machine]) -> None:
        self.cluster = cluster
        self.machines = machines
        self._hosts = {
            node_id: machines[node_id].address if machines else "127.0.0.1" for node_id in cluster.nodes
        }
        self._certificates = create_certificates(cluster.directory, set(self._hosts.values()))
        self._topic_numbers = count(1)

    @property
    def application(self) -> dict[str, Any]:
        """The arguments of Ottla's client for a user with ACLs."""
        addresses = (f"{self._hosts[broker]}:{self.cluster.nodes[broker].port}" for broker in BROKERS)
        return production.application(",".join(addresses), self._certificates)

    @property
    def halted_brokers(self) -> list[int]:
        """The brokers that have exited by themselves."""
        processes = {broker: self.cluster.nodes[broker].process for broker in BROKERS}
        return [broker for broker, process in processes.items() if process and process.poll() is not None]

    def start(self) -> None:
        for node_id in self.cluster.nodes:
            self._install(node_id)
        self.cluster.start_stopped()
        self.administer(production.create_user)

    def administer(self, call: Callable[[Admin], Awaitable[_Result]]) -> _Result:
        """Make a call as a super user. The client starts at broker 2, which no failure singles out."""

        async def run() -> _Result:
            async with Admin(**self._administrator) as admin:
                return await call(admin)

        return asyncio.run(run())

    def create_topic(self, partitions: Collection[int] = PARTITIONS) -> str:
        """Create a topic whose partition n is led by broker n + 1, and return its name."""
        wait_until(
            lambda: len(self.administer(lambda admin: admin.describe_cluster()).nodes),
            "all brokers to be unfenced",
            equals=len(BROKERS),
            interval_s=0.5,
        )
        topic = f"topic-{next(self._topic_numbers)}"
        assignment = {partition: _REPLICAS[partition] for partition in partitions}
        self.administer(lambda admin: admin.create_topic(topic, assignment=assignment))
        return topic

    def partitions(self, topic: str) -> list[DescribedPartition]:
        [described] = self.administer(lambda admin: admin.describe_topics([topic]))
        return described.partitions

    def wait_until_in_sync(self, topic: str) -> None:
        wait_until(
            lambda: {len(partition.isr) for partition in self.partitions(topic)},
            f"full ISRs of {topic}",
            equals={len(BROKERS)},
            timeout_s=120,
            interval_s=0.5,
        )

    def stored_numbers(self, topic: str) -> list[int]:
        """Read a topic to its end with a new consumer, and return the values of its records."""
        partitions = [TopicPartition(topic, partition) for partition in PARTITIONS]

        async def read() -> list[int]:
            numbers: list[int] = []
            async with asyncio.timeout(30), Consumer(topic, **self._administrator) as consumer:
                total = sum((await consumer.end_offsets(partitions)).values())
                while len(numbers) < total:
                    numbers += [int(record.value or b"") for record in await consumer.poll()]
            return numbers

        return asyncio.run(read())

    @property
    def _administrator(self) -> dict[str, Any]:
        return production.administrator(self._internal_address(2), self._certificates)

    def _internal_address(self, node_id: int) -> str:
        return f"{self._hosts[node_id]}:{self.cluster.nodes[node_id].controller_port}"

    def _install(self, node_id: int) -> None:
        """Configure and format a node, and put it on its machine."""
        node = self.cluster.nodes[node_id]
        listeners = f"CONTROLLER://{self._internal_address(node_id)}"
        if node_id in BROKERS:
            listeners = production.broker_listeners(node, self._hosts[node_id])
        voters = ",".join(f"{voter}@{self._internal_address(voter)}" for voter in CONTROLLERS)
        settings = {"listeners": listeners, "controller.quorum.voters": voters, **_PATIENT_START}
        production.configure(node, self._certificates, settings)
        node.environment["_JAVA_OPTIONS"] = _JAVA_OPTIONS
        self.cluster.format(node)
        if machine := self.machines.get(node_id):
            node.launcher = machine.launcher
            if node_id in BROKERS:
                machine.move_to_own_disk(node.directory / "data")


@contextmanager
def deployed(
    directory: Path, *, apache: Collection[int] = (), on_machines: bool = True
) -> Iterator[Deployment]:
    """Start a cluster, and remove it at the end.

    Args:
        apache: The ids of the nodes that run Apache Kafka.
        on_machines: Whether each node gets a machine of its own, which needs root.
    """
    cluster = OurCluster(directory, controllers=len(CONTROLLERS), brokers=len(BROKERS), apache=apache)
    with ExitStack() as stack:
        machines = {}
        if on_machines:
            stack.enter_context(as_router())
            machines = {node_id: stack.enter_context(closing(Machine(node_id))) for node_id in cluster.nodes}
        stack.callback(cluster.kill)
        deployment = Deployment(cluster, machines)
        deployment.start()
        yield deployment
