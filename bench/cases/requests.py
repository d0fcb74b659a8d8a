"""CPU time and latency for individual request types, sent by the native load generator."""

from collections.abc import Callable
from contextlib import closing
from functools import partial

from tests.support.frames import KIB, MIB, commit_frame, fetch_frame, produce_frame

from bench.cases.case import EVERY_BUILD, Case
from bench.harness.contenders import Contender
from bench.harness.durability import at_both_durabilities, without_fsync
from bench.harness.figures import Figures
from bench.harness.nodes import Nodes
from bench.loads.load import load

_SIZES = {"100 B": 100, "16 KiB": 16 * KIB, "1 MiB": MIB}
_CONCURRENCY = {
    "1 connection": (1, 1),
    "8 connections": (8, 1),
    "64 connections": (64, 1),
    "32 in flight": (1, 32),
}
_LARGE_S = 0.4
"""The run time for large requests. Longer runs would fill the page cache."""
_QUIET_PARTITIONS = 100
_PREPARED_BYTES = 1 << 30
_PREPARED_S = 0.15
"""A run time short enough that the requests don't fill a segment of `_PREPARED_BYTES`."""


def _produce(contender: Contender, size: int, concurrency: tuple[int, int]) -> Figures:
    nodes = contender.shared()
    with nodes.topic() as topic:
        nodes.append(topic, size)
        return load(nodes, produce_frame(topic, size), *concurrency, _seconds(contender, size))


def _produce_into_pages(contender: Contender) -> Figures:
    """Produce into a preallocated, cached file, so that the kernel doesn't need to allocate pages."""
    nodes = contender.shared()
    with nodes.topic(configs={"preallocate": "true", "segment.bytes": str(_PREPARED_BYTES)}) as topic:
        nodes.append(topic, 100)
        _fill(nodes, topic)
        return load(nodes, produce_frame(topic, MIB), 1, 1, _PREPARED_S)


def _fill(nodes: Nodes, topic: str) -> None:
    """Write zeros after the log's existing records."""
    (path,) = nodes.each[0].directory.rglob(f"{topic}-0/*.log")
    with path.open("r+b") as file:
        file.seek(MIB)
        for _ in range(_PREPARED_BYTES // MIB - 1):
            file.write(bytes(MIB))


def _fetch(contender: Contender, size: int, concurrency: tuple[int, int]) -> Figures:
    """Fetch the same batch repeatedly from the page cache."""
    nodes = contender.shared()
    with nodes.topic() as topic:
        nodes.append(topic, size)
        return load(nodes, fetch_frame(topic), *concurrency, _seconds(contender, size))


def _fetch_quiet(contender: Contender) -> Figures:
    """Ask for many partitions without a fetch session, as librdkafka does. Only one has a record."""
    nodes = contender.shared()
    with nodes.topic(_QUIET_PARTITIONS) as topic:
        nodes.append(topic, 100)
        return load(nodes, fetch_frame(topic, _QUIET_PARTITIONS), 1, 1, contender.scale)


def _fetch_backlog(contender: Contender, size: int, *, is_verified: bool) -> Figures:
    """Fetch a mebibyte of batches repeatedly. A node verifies them only if it hasn't just written them."""
    with contender.new() as nodes:
        nodes.start()
        nodes.create(["backlog"])
        nodes.append("backlog", size)
        with closing(nodes.client()) as client:
            for _ in range(MIB // size):
                client.exchange(produce_frame("backlog", size))

        if is_verified:
            nodes.stop()
            nodes.start()
            nodes.append("backlog", size)  # waits until the partition has a leader
        return load(nodes, fetch_frame("backlog"), 1, 1, contender.scale)


def _commit(contender: Contender, concurrency: tuple[int, int]) -> Figures:
    nodes = contender.shared()
    with nodes.topic() as topic:
        nodes.commit(topic)
        return load(nodes, commit_frame(topic), *concurrency, contender.scale)


def _seconds(contender: Contender, size: int) -> float:
    return (_LARGE_S if size == MIB else 1) * contender.scale


def _rows(verb: str, measure: Callable[..., Figures]) -> list[Case]:
    """Return cases for small requests at every concurrency, and larger requests on one connection."""
    variants = [("100 B", concurrency) for concurrency in _CONCURRENCY] + [
        (size, "1 connection") for size in ("16 KiB", "1 MiB")
    ]
    return [
        Case(
            f"{verb} {size}, {concurrency}",
            partial(measure, size=_SIZES[size], concurrency=_CONCURRENCY[concurrency]),
            EVERY_BUILD,
        )
        for size, concurrency in variants
    ]


BACKLOGS = [
    Case(
        f"fetch 1 MiB of {size} batches, {'from a backlog' if is_verified else 'just written'}",
        partial(_fetch_backlog, size=_SIZES[size], is_verified=is_verified),
        on=(Contender,),
    )
    for size in ("100 B", "16 KiB")
    for is_verified in (False, True)
]
CASES = [
    *(variant for case in _rows("produce", _produce) for variant in at_both_durabilities(case)),
    without_fsync(Case("produce 1 MiB into pages that exist", _produce_into_pages)),
    *_rows("fetch", _fetch),
    Case(f"fetch {_QUIET_PARTITIONS} quiet partitions", _fetch_quiet, EVERY_BUILD),
    *BACKLOGS,
    *at_both_durabilities(
        Case("offset commit, 8 connections", partial(_commit, concurrency=(8, 1)), EVERY_BUILD)
    ),
]
