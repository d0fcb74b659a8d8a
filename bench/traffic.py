"""Count the requests and bytes between the nodes of simulated clusters, at rest and during a failover."""

import argparse
import asyncio
import gc
import logging
from collections import Counter
from dataclasses import dataclass, field
from statistics import mean

from ottla.client.core.call import ANYONE
from ottla.protocol.wire.catalogue import request_class
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.sim.cluster.members import Members, create_cluster
from ottla.sim.cluster.roles import Role, find_holder
from ottla.sim.pipe import SimPipe
from ottla.sim.world import SimWorld

REST_S = 2
"""The broker heartbeat interval."""
FAILOVER_S = 12
"""Longer than a broker's session timeout."""
_REPLICATION_FACTOR = 3
_SETTLING_S = 3


@dataclass
class Traffic:
    """The requests and bytes that each host has sent and received, by host and request type."""

    requests: Counter[tuple[str, str]] = field(default_factory=Counter)
    size: Counter[tuple[str, str]] = field(default_factory=Counter)


Averages = dict[str, tuple[float, float]]
"""A node's average requests and bytes, by request type."""


class _Tap:
    """Counts network writes, attributing each response to the latest request on its connection."""

    def __init__(self) -> None:
        self.traffic = Traffic()
        self._kinds: dict[SimPipe, str] = {}

    def on_write(self, pipe: SimPipe, data: bytes) -> None:
        assert pipe.peer is not None, "the pipe is connected"
        hosts = pipe.host, pipe.peer.host

        position = 0
        while not pipe.is_accepted and position < len(data):
            api = request_class(int.from_bytes(data[position + 4 : position + 6])).__name__
            kind = f"{api.removesuffix('Request')} to a {pipe.peer.host.partition('-')[0]}"
            self._kinds[pipe] = self._kinds[pipe.peer] = kind
            self.traffic.requests.update((host, kind) for host in hosts)
            position += 4 + int.from_bytes(data[position : position + 4])

        for host in hosts:
            self.traffic.size[host, self._kinds[pipe]] += len(data)

    async def count(self, seconds: float) -> Traffic:
        traffic = self.traffic = Traffic()
        await asyncio.sleep(seconds)
        self.traffic = Traffic()
        return traffic


def measure(brokers: int, replicas: int, partitions: int) -> dict[tuple[str, str], Averages]:
    """Return the traffic of an average broker and of the active controller, by phase and node.

    Each broker has about `replicas` replicas, and no client is connected.
    """
    world, tap = SimWorld(seed=1), _Tap()
    world.network.on_write = tap.on_write
    world.loop.iterations_max *= brokers
    members = create_cluster(world, 3, brokers, {})
    results = {}

    async def run() -> None:
        await asyncio.gather(*(machine.start() for machine in members.machines))
        await _create_topics(members, brokers * replicas // (partitions * _REPLICATION_FACTOR), partitions)
        await asyncio.sleep(_SETTLING_S)
        at_rest = await tap.count(REST_S)

        victim, *survivors = members.brokers
        victim.kill()
        in_failover = await tap.count(FAILOVER_S)

        controller = find_holder(Role.ACTIVE, members)
        assert controller is not None, "no controller has failed"
        assert controller.running.replica is not None, "a controller has the metadata log"
        for topic in controller.running.replica.metadata.image.topics.sorted_by_name():
            for _, partition in topic.sorted_partitions():
                assert victim.config.node_id not in partition.isr, "the failover is complete"

        for phase, traffic in (("at rest", at_rest), ("failover", in_failover)):
            results[phase, "broker"] = _averages(traffic, [machine.host for machine in survivors])
            results[phase, "controller"] = _averages(traffic, [controller.host])

    world.run(run())
    return results


async def _create_topics(members: Members, count: int, partitions: int) -> None:
    """Create the topics in one request, because every broker fetches and applies each metadata change."""
    topics = [
        CreatableTopic(name=f"topic-{n}", num_partitions=partitions, replication_factor=_REPLICATION_FACTOR)
        for n in range(count)
    ]
    cluster = members.connect("admin")
    response = await cluster.request(ANYONE, CreateTopicsRequest(topics=topics, timeout_ms=60_000))
    await cluster.close()
    assert not any(topic.error_code for topic in response.topics), "the topics are created"


def _averages(traffic: Traffic, hosts: list[str]) -> Averages:
    return {
        kind: (
            mean(traffic.requests[host, kind] for host in hosts),
            mean(traffic.size[host, kind] for host in hosts),
        )
        for kind in sorted({kind for host, kind in traffic.size if host in hosts})
    }


def main() -> None:
    """Print a table for each cluster size."""
    parser = argparse.ArgumentParser(prog="python -m bench.traffic", description=__doc__)
    parser.add_argument("brokers", type=int, nargs="*", default=[10, 30, 100], help="default: 10 30 100")
    parser.add_argument("--replicas", type=int, default=200, help="replicas per broker (default: 200)")
    parser.add_argument("--partitions", type=int, default=10, help="partitions per topic (default: 10)")
    options = parser.parse_args()

    logging.disable(logging.WARNING)  # silence the nodes' warnings about the failed broker
    gc.set_threshold(100_000)  # all nodes share one heap

    for brokers in options.brokers:
        print(
            f"{brokers} brokers: requests and bytes in {REST_S} s at rest, and {FAILOVER_S} s of a failover"
        )
        for (phase, node), averages in measure(brokers, options.replicas, options.partitions).items():
            for kind, (requests, size) in averages.items():
                print(f"  {phase:<9} {node:<11} {kind:<36} {requests:9,.1f} {size:12,.0f}", flush=True)


if __name__ == "__main__":
    main()
