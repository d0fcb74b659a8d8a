"""The load of a hospital on the production set-up: three controllers, and three brokers that sync."""

import asyncio
import multiprocessing
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from typing import NamedTuple

from confluent_kafka import Consumer, Producer

from bench.cases.case import Case
from bench.cases.clients import text
from bench.cases.latency import percentiles
from bench.contenders import Contender
from bench.figures import BUSIEST_BROKER, MACHINE_IDLE, P50, P99, RESIDENT, Figures
from bench.nodes import TIMEOUT_S, cpu_s
from ottla import client


class Flow(NamedTuple):
    """The records of one topic, for 1,000 beds."""

    topic: str
    per_second: int
    size: int


FLOWS = (Flow("vitals", 1_000, 300), Flow("waveforms", 400, 2_000), Flow("hl7", 20, 2_000))
_GATEWAYS = 10
_GROUPS = 3
_PARTITIONS = 6
_TICKS_PER_SECOND = 10
"""In each tick, each gateway sends its records, and a service commits at most one transaction."""
_TURNS_PER_SECOND = _GATEWAYS * _TICKS_PER_SECOND
_SETTLING_S = 5
_MEASURED_S = 10
_QUIET_S = 2
_PRODUCTION = {"log.flush.interval.messages": "1", "min.insync.replicas": "2"}


def _hospital(contender: Contender, beds: int) -> Figures:
    with (
        contender.new(3, _PRODUCTION, controllers=3) as nodes,
        ProcessPoolExecutor(_GROUPS, multiprocessing.get_context("spawn")) as readers,
        ThreadPoolExecutor() as writers,
    ):
        nodes.start()
        nodes.create([*(flow.topic for flow in FLOWS), "bills"], _PARTITIONS)
        list(readers.map(time.sleep, [1] * _GROUPS))  # starts the processes
        billing = Producer(
            {"bootstrap.servers": nodes.bootstrap, "transactional.id": "bills", "log_level": 0}
        )
        billing.init_transactions(TIMEOUT_S)
        began_s = time.time() + _SETTLING_S
        ends_s = began_s + _MEASURED_S * contender.scale
        reading = [readers.submit(_read, nodes.bootstrap, group, began_s, ends_s) for group in range(_GROUPS)]
        writing = [
            writers.submit(asyncio.run, _send(nodes.bootstrap, beds, ends_s)),
            writers.submit(_bill, billing, ends_s),
        ]
        time.sleep(began_s - time.time())
        before = [cpu_s(node) for node in nodes.each]
        idle_before_s = _idle_s()
        time.sleep(max(0.0, ends_s - time.time()))
        busiest_s = max(cpu_s(node) - earlier for node, earlier in zip(nodes.each, before, strict=True))
        idle_s = _idle_s() - idle_before_s
        for writer in writing:
            writer.result()
        latencies = percentiles([latency for reader in reading for latency in reader.result()])
        return {
            BUSIEST_BROKER: busiest_s / (ends_s - began_s) * 100,
            RESIDENT: nodes.memory_mb(),
            P50: latencies[P50],
            P99: latencies[P99],
            MACHINE_IDLE: idle_s / (ends_s - began_s) * 100,
        }


def _idle_s() -> float:
    """Return the time for which an average core has been idle since the machine started."""
    return float(Path("/proc/uptime").read_text().split()[1]) / multiprocessing.cpu_count()


async def _send(bootstrap: str, beds: int, ends_s: float) -> None:
    """Let the gateways send in turn. The timestamp of a record is the time at which it was due.

    They use Ottla's client. Idempotent producers of librdkafka take most of two cores when acknowledgements
    are late, also with Apache Kafka, and so starve the brokers.
    """
    async with AsyncExitStack() as stack:
        gateways = [
            await stack.enter_async_context(client.Producer(bootstrap_servers=bootstrap))
            for _ in range(_GATEWAYS)
        ]
        began_s = time.time()
        for turn in range(int((ends_s + 1 - began_s) * _TURNS_PER_SECOND)):
            due_s = began_s + turn / _TURNS_PER_SECOND
            await asyncio.sleep(due_s - time.time())
            await gateways[turn % _GATEWAYS].enqueue_all(
                (topic, bed % _PARTITIONS, b"bed-%d" % bed, value, int(due_s * 1e3), ())
                for topic, bed, value in _records(turn, beds)
            )
        for gateway in gateways:
            await gateway.flush()


def _records(turn: int, beds: int) -> Iterator[tuple[str, int, bytes]]:
    """Yield the topic, the bed and the value of each record that is due in this turn."""
    for topic, per_second, size in FLOWS:
        first, end = (at * per_second * beds // (1_000 * _TURNS_PER_SECOND) for at in (turn, turn + 1))
        value = text(size)
        yield from ((topic, number % beds, value) for number in range(first, end))


def _bill(producer: Producer, ends_s: float) -> None:
    while (began_s := time.time()) < ends_s:
        producer.begin_transaction()
        producer.produce("bills", text(1_000))
        producer.commit_transaction(TIMEOUT_S)
        time.sleep(max(0.0, began_s + 1 / _TICKS_PER_SECOND - time.time()))


def _read(bootstrap: str, group: int, began_s: float, ends_s: float) -> list[float]:
    """Return the latencies in ms of the records that were due between two times."""
    settings = {"group.id": f"ward-{group}", "auto.offset.reset": "earliest", "log_level": 0}
    consumer = Consumer({"bootstrap.servers": bootstrap, **settings})
    consumer.subscribe([flow.topic for flow in FLOWS])
    latencies = []
    while (message := consumer.poll(_QUIET_S if time.time() > ends_s else TIMEOUT_S)) is not None:
        if began_s < (due_s := message.timestamp()[1] / 1e3) <= ends_s:
            latencies.append((time.time() - due_s) * 1e3)
    consumer.close()
    return latencies


CASES = [
    Case(f"a hospital of {beds:,} beds", partial(_hospital, beds=beds), (Contender,))
    for beds in (1_000, 10_000)
]
