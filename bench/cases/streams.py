"""Compares stream-processing libraries by throughput and by CPU time per record."""

import asyncio
import os
import random
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, nullcontext
from functools import partial
from itertools import cycle, islice, repeat
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Thread
from typing import Any, NamedTuple

import msgspec
from confluent_kafka import OFFSET_BEGINNING, Consumer, Message, Producer, TopicPartition
from tests.support.oracle.apache_kafka import KAFKA_LIB, compiled
from tests.support.paths import FRAMEWORKS

from bench.cases.case import Case
from bench.cases.latency import percentiles
from bench.harness.contenders import Contender
from bench.harness.figures import CPU_PER_RECORD, RECORDS, TIME, Figures
from bench.harness.nodes import ROOT
from bench.harness.results import KAFKA, OURS, QUIX
from bench.harness.warm_up import when_warm
from bench.programs.readings import PULSE, WARDS, reading
from ottla import client
from ottla.client import Admin
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.streams_groups import describe_streams_group
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType

_OTTLA = "ottla.streams"
_AT_LEAST_ONCE = "ottla.streams at least once"
_JAVA = "Kafka Streams in Java"
_COLUMNS = {_OTTLA: OURS, _AT_LEAST_ONCE: OURS, _JAVA: KAFKA}
_JAVA_APP = ROOT / "bench/programs/StreamsApp.java"
_BACKLOG = 3_000_000
_BACKLOG_OF_JAVA = 6_000_000
"""By default, Java is about as fast as the writer, and a measurement must span several of its commits."""
_KEYS = 1_000
_BATCH_BYTES = 250_000
_START_S = 60
_MEASURED_S = 6
_RESULT_S = 120
_READINGS_APART_MS = 10
_READINGS_PER_WINDOW = 60_000 // _READINGS_APART_MS
_WINDOWS = {_OTTLA: 10, _JAVA: 50, QUIX: 5}
"""The number of windows in one `means` measurement, chosen so that each library runs for a few seconds."""
_KEPT = {"retention.ms": "-1"}
"""Disables retention, which would delete the records mid-measurement because they are dated 1970."""
_SETTLE_S = 8
"""Members heartbeat more often for a few seconds after their tasks change."""


class _Sample(NamedTuple):
    """An application's progress and CPU time at one point in time."""

    time_s: float
    cpu_s: float
    offset: int
    """The committed input offset."""


def _run(contender: Contender, library: str, step: str) -> Figures:
    """Measure an application working through a backlog, which is topped up before each pass."""
    nodes = contender.shared()
    is_fast = (library, step) == (_JAVA, "defaults")
    backlog = _BACKLOG_OF_JAVA if is_fast else int(_BACKLOG * contender.scale)
    written = read = 0

    def measure() -> Figures:
        nonlocal written, read
        with _paused(pid) if is_fast else nullcontext():
            _write(nodes.bootstrap, topic, read + backlog - written, first_ms=written + 1)
        written = read + backlog

        samples = [*_samples(nodes.bootstrap, topic, pid, written)]
        read = samples[-1].offset if samples else read
        samples = [
            sample for sample in samples if sample.offset < written
        ]  # the application idles before its last commit

        if len(samples) < 3:
            raise RuntimeError(f"it committed only {len(samples)} times")
        _, first, *_, last = samples  # the first commit may be an old one
        records = last.offset - first.offset
        return {
            CPU_PER_RECORD: (last.cpu_s - first.cpu_s) / records * 1e6,
            RECORDS: records / (last.time_s - first.time_s),
        }

    with nodes.topic(configs=_KEPT) as topic, TemporaryDirectory() as directory:
        nodes.create([f"{topic}-out", f"{topic}-table"], configs=_KEPT)
        _write(nodes.bootstrap, f"{topic}-table", _KEYS)
        with running_app(library, step, nodes.bootstrap, topic, directory) as pid:
            return when_warm(measure, lambda: [pid], contender.scale)


def _means(contender: Contender, library: str) -> Figures:
    """Measure the CPU time until a backlog's results are all committed. The application stays warm.

    We wait for results because input offsets don't reflect progress after a repartition. Throughput isn't
    reported, because it would include the wait for the final commits.
    """
    return contender.enter_once(library, _running_means(contender, library))()


@contextmanager
def _running_means(contender: Contender, library: str) -> Iterator[Callable[[], Figures]]:
    """Start the application, and yield a function that measures it.

    The input has a second, empty partition, because Quix Streams skips the repartition if there is only one.
    """
    nodes = contender.shared()
    written = 0

    def measure(windows: int) -> Figures:
        nonlocal written
        count = windows * _READINGS_PER_WINDOW
        end = (written or WARDS) + count  # one extra record per ward closes its last window
        with _paused(pid):
            write_readings(nodes.bootstrap, topic, range(written, end))

        before_s = _cpu_s(pid)
        means = {float(result.value() or b"") for result in islice(results, windows * WARDS)}
        assert means == {PULSE}, "each mean is correct"
        written = end
        return {CPU_PER_RECORD: (_cpu_s(pid) - before_s) / count * 1e6}

    def measure_when_warm() -> Figures:
        is_first = written == _READINGS_PER_WINDOW + WARDS
        backlog = partial(measure, int(_WINDOWS[library] * contender.scale))
        return when_warm(backlog, lambda: [pid], contender.scale, is_first=is_first)

    with nodes.topic(2, _KEPT) as topic, TemporaryDirectory() as directory:
        nodes.create([f"{topic}-out"], configs=_KEPT)
        results = _messages(nodes.bootstrap, topic)
        with running_app(library, "means", nodes.bootstrap, topic, directory) as pid:
            measure(1)  # absorbs the startup time
            yield measure_when_warm


def _cpu_s(pid: int) -> float:
    return time.clock_gettime(~pid << 3 | 2)


@contextmanager
def _paused(pid: int) -> Iterator[None]:
    """Suspend a process so that a backlog builds up. An open transaction might time out meanwhile."""
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def _write(
    bootstrap: str, topic: str, count: int, *, keys: int = _KEYS, value: bytes = b"72", first_ms: int = 1
) -> None:
    """Write records whose timestamps are 1 ms apart."""
    names = cycle(b"patient-%d" % number for number in range(keys))
    times_ms = range(first_ms, first_ms + count)
    _send(bootstrap, zip(repeat(topic), repeat(0), names, repeat(value), times_ms, repeat(())))


def write_readings(bootstrap: str, topic: str, numbers: range) -> None:
    """Write the numbered readings as JSON, timestamped at 6,000 per minute from a minute boundary."""
    encode = msgspec.json.encode
    records = (
        (topic, 0, value.patient.encode(), encode(value), 60_000 + value.id * _READINGS_APART_MS, ())
        for value in map(reading, numbers)
    )
    _send(bootstrap, records)


def _send(bootstrap: str, records: Iterable[Any]) -> None:
    async def write() -> None:
        async with client.Producer(bootstrap_servers=bootstrap, batch_size=_BATCH_BYTES) as producer:
            await producer.enqueue_all(records)
            await producer.flush()

    asyncio.run(write())


@contextmanager
def running_app(library: str, step: str, bootstrap: str, topic: str, directory: str) -> Iterator[int]:
    """Run an application, and yield its process id."""
    arguments = [step, bootstrap, topic, directory]
    if library == _JAVA:
        command = [
            "java",
            "-Xmx1G",
            "-cp",
            f"{KAFKA_LIB}/*:{compiled(_JAVA_APP)}",
            _JAVA_APP.stem,
            *arguments,
        ]
    else:
        python = sys.executable if library.startswith("ottla") else str(FRAMEWORKS / "bin/python")
        command = [python, "-m", "bench.programs.stream_apps", library, *arguments]

    with (Path(directory) / "output").open("w") as output:
        process = subprocess.Popen(command, cwd=ROOT, stdout=output, stderr=subprocess.STDOUT)
    try:
        yield process.pid
    finally:
        process.kill()
        process.wait()


def _samples(bootstrap: str, topic: str, pid: int, count: int) -> Iterator[_Sample]:
    """Yield a sample after each commit, until all records are processed or time runs out."""
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "log_level": 0})
    ends_s = time.monotonic() + _START_S
    last = 0

    while time.monotonic() < ends_s and last < count:
        offset = consumer.committed([TopicPartition(topic, 0)], 10)[0].offset
        if offset > last:
            if not last:
                ends_s = time.monotonic() + _MEASURED_S
            last = offset
            yield _Sample(time.monotonic(), _cpu_s(pid), offset)
        time.sleep(0.01)
    consumer.close()


def _latency(contender: Contender, library: str) -> Figures:
    """Measure the latency from a record's timestamp to its result, at 200 records per second."""
    nodes = contender.shared()
    count = int(2_000 * contender.scale)
    with nodes.topic(configs=_KEPT) as topic, TemporaryDirectory() as directory:
        nodes.create([f"{topic}-out"], configs=_KEPT)
        results = _results(nodes.bootstrap, topic)
        producer = Producer({"bootstrap.servers": nodes.bootstrap, "linger.ms": 0, "log_level": 0})

        def send() -> None:
            for _ in range(count):
                producer.produce(topic, b"72", b"ana")
                producer.poll(0.005)

        def measure() -> Figures:
            sending = Thread(target=send)
            sending.start()
            latencies = [time.time() * 1e3 - timestamp for timestamp in islice(results, count)]
            sending.join()
            return percentiles(latencies)

        with running_app(library, "map", nodes.bootstrap, topic, directory) as pid:
            producer.produce(topic, b"72", b"ana")
            next(results)
            return when_warm(measure, lambda: [pid], contender.scale)


def _restart(contender: Contender, library: str) -> Figures:
    """Measure the time from starting an application with 1 GB of state to its first result."""
    nodes = contender.shared()
    count = int(1_000_000 * contender.scale)
    with nodes.topic(configs=_KEPT) as topic, TemporaryDirectory() as directory:
        nodes.create([f"{topic}-out"], configs=_KEPT)
        nodes.create([f"{topic}-latest-changelog"], configs={"cleanup.policy": "compact"})
        _write(nodes.bootstrap, f"{topic}-latest-changelog", count, keys=count, value=b"v" * 1_000)
        _write(nodes.bootstrap, topic, 1)
        if library == _JAVA:
            compiled(_JAVA_APP)

        began_s = time.monotonic()
        with running_app(library, "latest", nodes.bootstrap, topic, directory):
            next(_results(nodes.bootstrap, topic))
            return {TIME: time.monotonic() - began_s}


def _takeover(contender: Contender) -> Figures:
    """Measure the time from sending SIGTERM to a task's owner to the standby's first committed result."""
    nodes = contender.shared()
    count = int(100_000 * contender.scale)
    with nodes.topic(configs=_KEPT) as topic, TemporaryDirectory() as first, TemporaryDirectory() as second:
        nodes.create([f"{topic}-out"], configs=_KEPT)
        _write(nodes.bootstrap, topic, count, keys=count)

        results = _results(nodes.bootstrap, topic)
        running = partial(running_app, _OTTLA, "count", nodes.bootstrap, topic)
        producer = Producer({"bootstrap.servers": nodes.bootstrap, "linger.ms": 0, "log_level": 0})
        producer.list_topics(topic)  # connects before the measurement

        with running(first) as owner:
            list(islice(results, count))
            with running(second):
                asyncio.run(_add_standby(nodes.bootstrap, topic))
                time.sleep(_SETTLE_S + random.random())  # land at a random point between two heartbeats

                began_s = time.monotonic()
                os.kill(owner, signal.SIGTERM)
                assert hasattr(os, "waitid"), "on macOS, this case needs Python 3.13"
                os.waitid(os.P_PID, owner, os.WEXITED | os.WNOWAIT)
                producer.produce(topic, b"72", b"ana")
                next(results)
                return {TIME: time.monotonic() - began_s}


async def _add_standby(bootstrap: str, group_id: str) -> None:
    """Configure a standby replica, and wait until it is assigned to a member."""
    async with asyncio.timeout(_START_S), Admin(bootstrap_servers=bootstrap) as admin:
        group = ConfigResource(ConfigResourceType.GROUP, group_id)
        await admin.alter_configs(group, {"streams.num.standby.replicas": "1"}, [])

        while True:
            members = (await cluster_of(admin).call(describe_streams_group(group_id))).members
            if any(member.tasks.standby for member in members):
                return
            await asyncio.sleep(0.1)


def _results(bootstrap: str, topic: str) -> Iterator[int]:
    """Yield the timestamps of committed results."""
    return (message.timestamp()[1] for message in _messages(bootstrap, topic))


def _messages(bootstrap: str, topic: str) -> Iterator[Message]:
    """Yield committed results."""
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": "bench",
            "isolation.level": "read_committed",
            "log_level": 0,
        }
    )
    consumer.assign([TopicPartition(f"{topic}-out", 0, OFFSET_BEGINNING)])

    while True:
        message = consumer.poll(_RESULT_S)
        if message is None:
            raise TimeoutError(f"no result within {_RESULT_S} s")
        yield message


def _cases(title: str, measure: Callable[..., Figures], *libraries: str, once: bool = False) -> list[Case]:
    return [
        Case(
            f"Streams: {title}", partial(measure, library=each), (Contender,), once, _COLUMNS.get(each, each)
        )
        for each in libraries
    ]


CASES = [
    *_cases("group_by and a mean per minute", _means, _OTTLA, _JAVA, QUIX),
    *_cases("count with default settings", partial(_run, step="defaults"), _OTTLA, _JAVA, QUIX),
    *_cases("map", partial(_run, step="map"), _OTTLA, _JAVA, QUIX),
    *_cases("count without a record cache", partial(_run, step="count"), _OTTLA, _JAVA, QUIX),
    *_cases("count with a record cache", partial(_run, step="cached"), _OTTLA, _JAVA),
    *_cases("count per minute", partial(_run, step="windows"), _OTTLA, _JAVA, QUIX),
    *_cases("join with a table", partial(_run, step="join"), _OTTLA, _JAVA, QUIX),
    *_cases("a result, exactly once", _latency, _OTTLA, _JAVA),
    *_cases("a result, at least once", _latency, _AT_LEAST_ONCE),
    *_cases("start with 1 GB of state", _restart, _OTTLA, _JAVA, once=True),
    Case("Streams: takeover by a standby", _takeover, (Contender,)),
]
