"""The load of a hospital on the production set-up: three controllers, and three brokers that sync."""

import multiprocessing
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from functools import partial
from itertools import count
from typing import NamedTuple

from confluent_kafka import Consumer, Producer

from bench.cases.case import Case
from bench.cases.clients import text
from bench.cases.latency import percentiles
from bench.contenders import Contender
from bench.figures import BUSIEST_BROKER, P50, P99, RESIDENT, Figures
from bench.nodes import TIMEOUT_S, Nodes, cpu_s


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
"""In each tick, each gateway sends its records, and a service commits one transaction."""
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
        writing = [writers.submit(_send, nodes, beds, ends_s), writers.submit(_bill, billing, ends_s)]
        time.sleep(began_s - time.time())
        before = [cpu_s(node) for node in nodes.each]
        time.sleep(max(0.0, ends_s - time.time()))
        busiest_s = max(cpu_s(node) - earlier for node, earlier in zip(nodes.each, before, strict=True))
        for writer in writing:
            writer.result()
        latencies = percentiles([latency for reader in reading for latency in reader.result()])
        return {
            BUSIEST_BROKER: busiest_s / (ends_s - began_s) * 100,
            P99: latencies[P99],
            RESIDENT: nodes.memory_mb(),
            P50: latencies[P50],
        }


def _send(nodes: Nodes, beds: int, ends_s: float) -> None:
    """Let the gateways send in turn. The timestamp of a record is the time at which it was due."""
    settings = {"bootstrap.servers": nodes.bootstrap, "enable.idempotence": True, "log_level": 0}
    gateways = [Producer(settings) for _ in range(_GATEWAYS)]
    turns_per_second = _GATEWAYS * _TICKS_PER_SECOND
    began_s = time.time()
    for turn in count():
        if (due_s := began_s + turn / turns_per_second) > ends_s + 1:
            break
        time.sleep(max(0.0, due_s - time.time()))
        gateway = gateways[turn % _GATEWAYS]
        for topic, per_second, size in FLOWS:
            first, end = (at * per_second * beds // (1_000 * turns_per_second) for at in (turn, turn + 1))
            value = text(size)
            for number in range(first, end):
                gateway.produce(topic, value, b"bed-%d" % (number % beds), timestamp=int(due_s * 1e3))
        gateway.poll(0)
    assert not any(gateway.flush(TIMEOUT_S) for gateway in gateways), "every record is acknowledged"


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
