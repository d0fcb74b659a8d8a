"""A hospital workload on a cluster with production settings, with and without fsync.

CPU time depends more on the number of requests than on the number of records. The small hospital therefore
has fewer gateways and transactions, which leaves some idle time on a two-core machine.

Each repetition starts a new cluster, because a JVM's CPU time varies from one run to the next. All cases in a
repetition share that cluster and its warm-up. With six JVMs, JIT compilation never stops, so we exclude
compiler time instead of using `when_warm`.
"""

import asyncio
import math
import multiprocessing
import time
import warnings
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import AsyncExitStack, closing, contextmanager
from dataclasses import dataclass
from functools import partial
from itertools import cycle
from statistics import median
from typing import Any, NamedTuple

from confluent_kafka import Consumer, KafkaException, Producer

from bench.cases.case import BOTH, EVERY_BUILD, Case
from bench.cases.clients import text
from bench.cases.latency import percentiles
from bench.harness.contenders import Contender
from bench.harness.durability import set_syncs
from bench.harness.figures import (
    BUSIEST_BROKER,
    CPU_OF_NODES,
    MACHINE_IDLE,
    P50,
    P99,
    RESIDENT,
    Figures,
    Unrepresentative,
)
from bench.harness.nodes import TIMEOUT_S, Nodes, cpu_s, idle_s
from bench.harness.production import ProductionCluster, production_cluster
from bench.harness.results import WITH_FSYNC, WITHOUT_FSYNC
from bench.harness.warm_up import compiling_s
from ottla import client


class Flow(NamedTuple):
    """The traffic that 1,000 beds generate on one topic."""

    topic: str
    per_second: int
    size: int
    partitions: int = 6


FLOWS = (Flow("vitals", 1_000, 300), Flow("waveforms", 400, 2_000), Flow("hl7", 20, 2_000))
_GROUPS = 3
_SENDS_PER_SECOND = 10
"""How often each gateway sends."""
_SETTLING_S = 3
_MEASURED_S = 10
_FIRST_WRITES_S = 4
"""Together with the settling time, long enough to write a record to every quiet partition."""
_BEHIND_MS = 1_000
"""If most of the final records take longer than this, a backlog is building up."""
_IDLE_PERCENT_MIN = 5
_WARM_UP_FACTOR = 15
"""The cluster's warm-up, as a multiple of a single node's warm-up."""


class _Load(NamedTuple):
    """The size of a hospital's workload. The gateways take turns sending."""

    beds: int
    gateways: int
    bills_per_second: int
    flows: tuple[Flow, ...] = FLOWS

    @property
    def turns_per_second(self) -> int:
        return self.gateways * _SENDS_PER_SECOND

    def records(self, turn: int) -> Iterator[tuple[Flow, int, bytes]]:
        """Yield the flow, the bed and the value of each record that is due in this turn."""
        for flow in self.flows:
            first, end = (self._count(flow.per_second, turns) for turns in (turn, turn + 1))
            value = text(flow.size)
            yield from ((flow, number % self.beds, value) for number in range(first, end))

    def total(self, turns: int) -> int:
        """Return the total number of records sent in the first `turns` turns."""
        return sum(self._count(flow.per_second, turns) for flow in self.flows)

    def _count(self, per_second: int, turns: int) -> int:
        return turns * per_second * self.beds // (1_000 * self.turns_per_second)


_SMALL = _Load(beds=200, gateways=2, bills_per_second=2)
_USUAL = _Load(beds=1_000, gateways=10, bills_per_second=10)
_LARGE = _USUAL._replace(beds=10_000)
_WARM_UP = _USUAL._replace(bills_per_second=100)
"""A JVM compiles a method after thousands of calls, which takes too long at ten transactions a second."""
_QUIET_FLOWS = (Flow("wide", 50, 300, partitions=300), Flow("narrow", 50, 300, partitions=3))
_QUIET = _Load(beds=1_000, gateways=5, bills_per_second=0, flows=_QUIET_FLOWS)
"""Each request has a single record, and most partitions are idle at any time."""
_BILLS = Flow("bills", 10, 1_000)


@dataclass
class _Hospital:
    """A running cluster with the hospital's topics, and the clients that measurements share."""

    cluster: ProductionCluster
    readers: ProcessPoolExecutor
    billing: Producer

    def run(self, load: _Load, seconds: float, *, syncs: bool) -> tuple[Figures, bool]:
        """Apply the load for `seconds`. Return the figures, and whether the cluster fell behind."""
        asyncio.run(set_syncs(self.cluster.administrator, syncs=syncs))
        turns = int((_SETTLING_S + seconds) * load.turns_per_second)
        first_s = math.ceil(time.time())
        read = partial(_read, self.cluster.librdkafka, load.flows, first_s=first_s, count=load.total(turns))
        reading = [self.readers.submit(read, group) for group in range(_GROUPS)]

        with ThreadPoolExecutor() as writers:
            writing = [
                writers.submit(asyncio.run, _send(self.cluster.application, load, first_s, turns)),
                writers.submit(_bill, self.billing, load, first_s + _SETTLING_S + seconds),
            ]
            time.sleep(max(0.0, first_s + _SETTLING_S - time.time()))
            usage = self._usage(seconds)
        for writer in writing:
            writer.result()

        by_group = [reader.result() for reader in reading]
        latencies = percentiles([latency for group in by_group for latency in group])
        is_behind = any(median(group[-len(group) // 10 :]) > _BEHIND_MS for group in by_group)
        main = {CPU_OF_NODES: usage[CPU_OF_NODES], P99: latencies[P99], P50: latencies[P50]}
        return main | usage, is_behind

    def _usage(self, seconds: float) -> Figures:
        """Wait for `seconds`, and return the nodes' and the machine's resource usage over that period."""
        nodes = self.cluster.nodes
        before = _work_s(nodes)
        idle_before_s = idle_s()
        began_s = time.monotonic()
        time.sleep(seconds)

        percent = 100 / (time.monotonic() - began_s)
        used_s = [now_s - earlier_s for now_s, earlier_s in zip(_work_s(nodes), before, strict=True)]
        return {
            CPU_OF_NODES: sum(used_s) * percent,
            BUSIEST_BROKER: max(used_s[: len(nodes.each)]) * percent,
            MACHINE_IDLE: (idle_s() - idle_before_s) * percent,
            RESIDENT: nodes.memory_mb(),
        }


def _work_s(nodes: Nodes) -> list[float]:
    """Return the CPU time used by each broker and then each controller, excluding JIT compilation."""
    pairs = zip((*nodes.each, *nodes.controllers), nodes.pids(), strict=True)
    return [cpu_s(node) - compiling_s(pid) for node, pid in pairs]


def _measure(contender: Contender, load: _Load, *, syncs: bool) -> Figures:
    hospital = contender.enter_once("hospital", _running(contender))
    figures, is_behind = hospital.run(load, _MEASURED_S * contender.scale, syncs=syncs)
    if is_behind:
        warnings.warn("it fell behind the gateways", Unrepresentative, stacklevel=1)
    elif figures[MACHINE_IDLE] < _IDLE_PERCENT_MIN:
        warnings.warn("the machine had almost no idle time", Unrepresentative, stacklevel=1)
    return figures


@contextmanager
def _running(contender: Contender) -> Iterator[_Hospital]:
    """Start the cluster, and warm it up."""
    topics = {flow.topic: flow.partitions for flow in (*FLOWS, *_QUIET_FLOWS, _BILLS)}
    with (
        production_cluster(contender, topics) as cluster,
        ProcessPoolExecutor(_GROUPS, multiprocessing.get_context("spawn")) as readers,
    ):
        nodes = cluster.nodes
        billing = Producer(cluster.librdkafka | {"transactional.id": "bills"})
        billing.init_transactions(TIMEOUT_S)
        hospital = _Hospital(cluster, readers, billing)
        hospital.run(_QUIET, _FIRST_WRITES_S, syncs=True)  # the first write to each partition creates files

        enough_s = nodes.cpu_s + contender.warm_up_cpu_s * _WARM_UP_FACTOR * contender.scale
        syncs = cycle((False, True))
        while nodes.cpu_s < enough_s:
            hospital.run(_WARM_UP, _MEASURED_S, syncs=next(syncs))
        yield hospital


async def _send(settings: dict[str, Any], load: _Load, first_s: int, turns: int) -> None:
    """Send from each gateway in turn, timestamping each record with the time when it was due.

    The gateways use Ottla's client. When acknowledgements are late, librdkafka's idempotent producers use
    most of two cores and starve the brokers, even with Apache Kafka.
    """
    async with AsyncExitStack() as stack:
        gateways = [
            await stack.enter_async_context(client.Producer(**settings)) for _ in range(load.gateways)
        ]

        for turn in range(turns):
            due_s = first_s + turn / load.turns_per_second
            await asyncio.sleep(due_s - time.time())
            await gateways[turn % load.gateways].enqueue_all(
                (flow.topic, bed % flow.partitions, b"bed-%d" % bed, value, round(due_s * 1e3), ())
                for flow, bed, value in load.records(turn)
            )

        for gateway in gateways:
            await gateway.flush()


def _bill(producer: Producer, load: _Load, ends_s: float) -> None:
    while load.bills_per_second and (began_s := time.time()) < ends_s:
        producer.begin_transaction()
        producer.produce(_BILLS.topic, text(_BILLS.size))
        producer.commit_transaction(TIMEOUT_S)
        time.sleep(max(0.0, began_s + 1 / load.bills_per_second - time.time()))


def _read(
    login: dict[str, Any], flows: tuple[Flow, ...], group: int, *, first_s: int, count: int
) -> list[float]:
    """Read `count` records due at or after `first_s`. Return the latencies after settling, in ms."""
    settings = {"group.id": f"ward-{group}", "auto.offset.reset": "earliest"}
    latencies = []
    with closing(Consumer(login | settings)) as consumer:
        consumer.subscribe([flow.topic for flow in flows])
        while count:
            if (message := consumer.poll(TIMEOUT_S)) is None:
                raise TimeoutError(f"{count} records did not arrive within {TIMEOUT_S} s")
            if error := message.error():
                raise KafkaException(error)

            due_s = message.timestamp()[1] / 1e3
            if due_s >= first_s:
                count -= 1
            if due_s >= first_s + _SETTLING_S:
                latencies.append((time.time() - due_s) * 1e3)
    return latencies


def _case(load: _Load, on: tuple[type[Contender], ...], *, syncs: bool) -> Case:
    title = f"a hospital of {load.beds:,} beds{WITH_FSYNC if syncs else WITHOUT_FSYNC}"
    return Case(title, partial(_measure, load=load, syncs=syncs), on, alone=True)


def _quiet_case(flow: Flow) -> Case:
    title = f"{flow.per_second} records a second over {flow.partitions} partitions{WITH_FSYNC}"
    return Case(title, partial(_measure, load=_QUIET._replace(flows=(flow,)), syncs=True), alone=True)


CASES = [
    _case(_SMALL, EVERY_BUILD, syncs=True),
    _case(_SMALL, BOTH, syncs=False),
    *(_case(_USUAL, BOTH, syncs=syncs) for syncs in (True, False)),
    _case(_LARGE, (Contender,), syncs=True),
    *map(_quiet_case, _QUIET_FLOWS),
]
