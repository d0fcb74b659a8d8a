"""Compares Kafka Connect workers in distributed mode. Both workers use an Ottla broker."""

import os
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.support.oracle.apache_kafka import LOG4J, PREVIOUS, jars
from tests.support.waiting import wait_until
from tests.system.connect.worker_process import STRINGS, WorkerProcess, distributed

from bench.cases.case import Case, case
from bench.harness.contenders import SERVER_FLAGS, Contender
from bench.harness.figures import CPU_PER_RECORD, CPU_SHARE, CPU_TIME, PROPORTIONAL, RECORDS, TIME, Figures
from bench.harness.nodes import memory_mb
from bench.harness.warm_up import when_warm

_JVM_FLAGS = (*SERVER_FLAGS.split(), "-Xms256M", "-Xmx2G", "-XX:MaxInlineLevel=15")
"""The flags from connect-distributed.sh. The later heap sizes override the earlier ones."""
_JSON = "org.apache.kafka.connect.json.JsonConverter"
_TUNING = {"offset.flush.interval.ms": "10000", "producer.batch.size": "262144"}
"""The interval is from Kafka's connect-distributed.properties. Larger batches help the Java worker."""
_PROPERTIES = {**distributed("bench"), "key.converter": _JSON, "value.converter": _JSON, **_TUNING}
_TRANSFORMS = "org.apache.kafka.connect.transforms"
_HOIST = {
    "transforms": "t",
    "transforms.t.type": f"{_TRANSFORMS}.HoistField$Value",
    "transforms.t.field": "line",
}
_ROUTE = {
    "transforms": "t",
    "transforms.t.type": f"{_TRANSFORMS}.RegexRouter",
    "transforms.t.regex": "(.*)",
    "transforms.t.replacement": "$1",
}
_LINES = 300_000
_CALM_S = 5
_IDLE_S = 10
_IDLE_COPIES = 5
_COPY_S = 600


class Worker(WorkerProcess):
    """A Connect worker that reports resource usage across all of its processes."""

    def command(self, files: list[str]) -> list[str]:
        if not self.is_java:
            return super().command(files)

        log4j = self.directory / "log4j2.yaml"
        log4j.write_text(LOG4J)
        flags = [*_JVM_FLAGS, f"-Dlog4j2.configurationFile={log4j}", "-cp", f"{jars(PREVIOUS)}/*"]
        return ["java", *flags, "org.apache.kafka.connect.cli.ConnectDistributed", *files]

    @property
    def pids(self) -> list[int]:
        return [self.process.pid, *self.descendants()]

    @property
    def cpu_s(self) -> float:
        """User and system time so far, including child processes that have exited."""
        total_s = 0.0
        for pid in self.pids:
            with suppress(OSError):  # the process just exited, so its parent accounts for its time
                of_children = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[13:15]
                total_s += time.clock_gettime(~pid << 3 | 2)
                total_s += sum(map(int, of_children)) / os.sysconf("SC_CLK_TCK")
        return total_s


class _Copy:
    """A source and a sink that copy lines of 100 bytes from one file to another."""

    def __init__(self, worker: Worker, name: str, converter: str, transform: Mapping[str, str]) -> None:
        self._input = worker.directory / f"{name}.in"
        self._output = worker.directory / f"{name}.out"
        self._input.touch()
        self._output.touch()

        keys = {"key_converter": converter, "value_converter": converter}
        worker.put(f"{name}-source", "FileStreamSource", file=self._input, topic=name, **keys, **transform)
        worker.put(f"{name}-sink", "FileStreamSink", file=self._output, topics=name, **keys)

        self._appended = 0
        self.append(1)
        worker.expect(lambda: self._output.read_bytes().endswith(b"\n"))
        self._line_bytes = self._output.stat().st_size

    def append(self, count: int) -> None:
        lines = b"".join(b"%099d\n" % number for number in range(count))
        with self._input.open("ab") as file:
            file.write(lines)
        self._appended += count

    def run(self, count: int) -> float:
        """Copy `count` lines, and return the seconds between the first and the last line's arrival."""
        self.append(count)
        self._wait_for(self._appended - count + 1)
        began_s = time.perf_counter()
        self._wait_for(self._appended)
        return time.perf_counter() - began_s

    def _wait_for(self, lines: int) -> None:
        size = lines * self._line_bytes
        wait_until(lambda: self._output.stat().st_size >= size, timeout_s=_COPY_S, interval_s=0.01)


@contextmanager
def new_worker(contender: Contender, topics: Sequence[str] = ()) -> Iterator[Worker]:
    """Yield an unstarted worker, after creating its internal topics and `topics`.

    The Java worker loads plug-ins from the `plugins` subdirectory of its directory.
    """
    with TemporaryDirectory() as name:
        directory = Path(name)
        broker = Contender(directory, contender.scale).new(settings={"group.initial.rebalance.delay.ms": "0"})
        (directory / "plugins").mkdir()
        properties = _PROPERTIES | ({"plugin.path": str(directory / "plugins")} if contender.apache else {})

        with broker, Worker(directory, broker.bootstrap, properties, is_java=contender.apache) as worker:
            broker.start()
            own = [topic for key, topic in _PROPERTIES.items() if key.endswith(".topic")]
            broker.create(own, configs={"cleanup.policy": "compact"})
            broker.create(topics)
            broker.commit(own[0])  # forces the offsets topic to be created
            yield worker


@case("start of a worker")
def start(contender: Contender) -> Figures:
    """Measure the time until `GET /health` reports that the worker has joined its group."""
    with new_worker(contender) as worker:
        began_s = time.perf_counter()
        worker.start()
        return {TIME: time.perf_counter() - began_s, CPU_TIME: worker.cpu_s}


@case("ten idle connectors")
def rest(contender: Contender) -> Figures:
    """Measure an idle worker whose connectors have copied one line each."""
    topics = [f"lines-{number}" for number in range(_IDLE_COPIES)]
    with new_worker(contender, topics) as worker:
        worker.start()
        for topic in topics:
            _Copy(worker, topic, _JSON, _HOIST)

        time.sleep(_CALM_S)
        before_s = worker.cpu_s
        time.sleep(_IDLE_S)
        share = (worker.cpu_s - before_s) / _IDLE_S * 100
        return {PROPORTIONAL: memory_mb(worker.pids, "Pss"), CPU_SHARE: share}


def _file_to_file(contender: Contender, converter: str, transform: Mapping[str, str]) -> Figures:
    """Measure a warmed-up worker. The CPU time per record covers both the source and the sink."""
    count = int(_LINES * contender.scale)

    @contextmanager
    def copying() -> Iterator[tuple[Worker, _Copy]]:
        with new_worker(contender, ["lines-0"]) as worker:
            yield worker, _Copy(worker.start(), "lines-0", converter, transform)

    def measure() -> Figures:
        before_s = worker.cpu_s
        time_s = copy.run(count)
        return {CPU_PER_RECORD: (worker.cpu_s - before_s) / count * 1e6, RECORDS: count / time_s}

    worker, copy = contender.enter_once(converter, copying())
    return when_warm(measure, lambda: worker.pids, contender.scale)


CASES = [start, rest]
COPYING = [
    Case("file to file, HoistField, JSON", partial(_file_to_file, converter=_JSON, transform=_HOIST)),
    Case("file to file, RegexRouter, text", partial(_file_to_file, converter=STRINGS, transform=_ROUTE)),
]
"""Separate from `CASES`, because these workers run until the section ends and would share memory with the
other cases' workers."""
