"""Growth of costs when a quantity doubles: 1 means a constant cost, 2 means a linear cost."""

from collections.abc import Callable
from functools import partial

from bench.cases.case import Case
from bench.cases.clients import produce
from bench.cases.groups import rebalance
from bench.contenders import Contender
from bench.figures import CPU_PER_REQUEST, CPU_TIME, DOUBLED, Figures
from bench.frames import fetch_frame, produce_frame
from bench.load import load


def _connections(contender: Contender, count: int) -> float:
    """Return the CPU time per small produce request with `count` connections."""
    return _requests(contender, count)


def _partitions(contender: Contender, count: int) -> float:
    """Return the CPU time per small produce request on a node with `count` idle partitions."""
    with contender.shared().topic(partitions=count):
        return _requests(contender, 8)


def _log(contender: Contender, count: int) -> float:
    """Return the CPU time per fetch from the middle of a log with `count` records of 1 kB."""
    nodes = contender.shared()
    with nodes.topic() as topic:
        produce(nodes.bootstrap, topic, count, bytes(1_000))
        frame = fetch_frame(topic, offset=count // 2, bytes_max=1_000)
        return load(nodes, frame, 8, 1, contender.scale)[CPU_PER_REQUEST]


def _topics(contender: Contender, count: int) -> float:
    """Return the CPU time of one request that creates `count` topics."""
    with contender.new() as nodes:
        nodes.start()
        before = nodes.cpu_s
        nodes.create([f"topic-{number}" for number in range(count)])
        return nodes.cpu_s - before


def _group(contender: Contender, count: int) -> float:
    """Return the CPU time of a rebalance of `count` members."""
    return rebalance(contender, count)[CPU_TIME]


def _requests(contender: Contender, connections: int) -> float:
    nodes = contender.shared()
    with nodes.topic() as topic:
        nodes.append(topic, 100)
        return load(nodes, produce_frame(topic, 100), connections, 1, contender.scale)[CPU_PER_REQUEST]


def _doubled(contender: Contender, cost: Callable[[Contender, int], float], count: int) -> Figures:
    """Measure the cost of twice `count` as a multiple of the cost of `count`."""
    single = cost(contender, count)
    return {DOUBLED: cost(contender, 2 * count) / single}


CASES = [
    Case(title, partial(_doubled, cost=cost, count=count))
    for title, cost, count in (
        ("500 and 1,000 topics created", _topics, 500),
        ("produce, 200 and 400 connections", _connections, 200),
        ("produce beside 1,000 and 2,000 idle partitions", _partitions, 1_000),
        ("fetch from a log of 100 and 200 MB", _log, 100_000),
        ("rebalance of 50 and 100 members", _group, 50),
    )
]
