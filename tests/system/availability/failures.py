"""Failures to inject into a deployment. Each lasts for a `with` block and is then repaired."""

import asyncio
import signal
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from itertools import count

from ottla.client import KafkaError, Producer
from tests.system.availability.deployment import CONTROLLERS, Deployment
from tests.system.availability.machines import FREE_BYTES

VICTIM = 1
"""The broker that fails. It leads partition 0 of each new topic, and follows the other partitions."""
_FILLER = bytes(500_000)
_FILLER_BYTES_PER_S = FREE_BYTES / 50
"""The rate for the last part of a disk. Brokers check once a second, so a reserve must last some seconds."""
_REFUSED_S = 20
"""Longer than a failover, so that the producer continues if only one broker halts."""


@contextmanager
def shutdown(deployment: Deployment) -> Iterator[None]:
    with _restarting(deployment):
        deployment.cluster.nodes[VICTIM].stop()
        yield


@contextmanager
def crash(deployment: Deployment) -> Iterator[None]:
    with _restarting(deployment):
        deployment.cluster.nodes[VICTIM].kill()
        yield


@contextmanager
def controller_crash(deployment: Deployment) -> Iterator[None]:
    _, active = deployment.cluster.active_controller()
    with _restarting(deployment):
        deployment.cluster.nodes[active].kill()
        yield


@contextmanager
def power_loss(deployment: Deployment, *, with_controller: bool = False) -> Iterator[None]:
    """Kill a node so that no peer learns of it. Unlike in a real power loss, the page cache survives."""
    _, active = deployment.cluster.active_controller()
    victims = [active, VICTIM] if with_controller else [VICTIM]
    with _restarting(deployment), ExitStack() as cuts:
        for node_id in victims:
            cuts.enter_context(deployment.machines[node_id].cut_from())
            deployment.cluster.nodes[node_id].kill()
        yield


@contextmanager
def short_freeze(deployment: Deployment) -> Iterator[None]:
    """Stop the broker's process for 4 s, before the block begins."""
    node = deployment.cluster.nodes[VICTIM]
    node.send(signal.SIGSTOP)
    time.sleep(4)
    node.send(signal.SIGCONT)
    yield


@contextmanager
def cut_from_controllers(deployment: Deployment) -> Iterator[None]:
    machines = deployment.machines
    with machines[VICTIM].cut_from(machines[controller].address for controller in CONTROLLERS):
        yield


@contextmanager
def hanging_disk(deployment: Deployment) -> Iterator[None]:
    with deployment.machines[VICTIM].hanging_disk():
        yield


@contextmanager
def full_disks(deployment: Deployment) -> Iterator[None]:
    """Write to a new topic until that fails. The repair lowers the retention of that topic."""
    topic = deployment.create_topic(partitions=[0])
    asyncio.run(_fill(deployment, topic))
    try:
        yield
    finally:
        for broker in deployment.halted_brokers:
            node = deployment.cluster.nodes[broker]
            node.kill()
            deployment.machines[broker].run("rm", "-r", node.directory / f"data/{topic}-0")
        deployment.cluster.start_stopped()
        deployment.administer(lambda admin: admin.alter_configs(topic, {"retention.ms": 1000}))


async def _fill(deployment: Deployment, topic: str) -> None:
    producer = Producer(**deployment.application, compression_type="none")
    await producer.start()
    with suppress(TimeoutError):
        for written_bytes in count(step=len(_FILLER)):
            await asyncio.wait_for(producer.send(topic, _FILLER), _REFUSED_S)
            if written_bytes > FREE_BYTES / 2:
                await asyncio.sleep(len(_FILLER) / _FILLER_BYTES_PER_S)
    with suppress(KafkaError):  # the last record was not written
        await producer.close(timeout_ms=0)


@contextmanager
def _restarting(deployment: Deployment) -> Iterator[None]:
    try:
        yield
    finally:
        deployment.cluster.start_stopped()
