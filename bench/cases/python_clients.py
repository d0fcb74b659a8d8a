"""Compares Python clients by throughput and by client CPU time per record."""

import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from confluent_kafka import Consumer, TopicPartition
from tests.support.paths import FRAMEWORKS
from tests.support.postgres import PASSWORD, USER, Database, postgres_server
from tests.system.registry.registry_process import RegistryProcess

from bench.cases.case import Case
from bench.cases.streams import write_readings
from bench.harness.contenders import Contender
from bench.harness.figures import CPU_PER_RECORD, RECORDS, Figures
from bench.harness.nodes import ROOT, Nodes
from bench.harness.results import CONFLUENT, FASTSTREAM, OURS, POSTGRES
from bench.programs.python_client import WORK
from bench.programs.readings import CREATE_TABLE, PULSE

_RECORDS = {"aiokafka": 300_000, "kafka-python": 50_000}
"""Record counts for the slower libraries, chosen so that each runs for a few seconds."""
_RECORDS_OF_OTHERS = 1_000_000
_AVRO_RECORDS = 30_000
_SINGLE_RECORDS = 5_000
_BATCHED_RECORDS = 50_000
"""Also used for empty handlers. This and `_SINGLE_RECORDS` are multiples of the batch size, even with
`--quick`."""
_STYLES = {
    "async": "an async handler",
    "blocking": "a blocking handler",
    "loop": "a looping handler",
    "batches": "a batch handler",
}
_TIMEOUT_S = 60


def _bytes(contender: Contender, library: str, verb: str) -> Figures:
    count = int(_RECORDS.get(library, _RECORDS_OF_OTHERS) * contender.scale)
    return _transfer(contender.shared(), "bench.programs.python_client", library, verb, count=count)


def _avro(contender: Contender, library: str, verb: str) -> Figures:
    nodes = contender.shared()
    registry = contender.enter_once("registry", registry_url(nodes))
    count = int(_AVRO_RECORDS * contender.scale)
    return _transfer(nodes, "bench.programs.avro_client", library, verb, registry, count=count)


def _transfer(nodes: Nodes, module: str, library: str, verb: str, *more: str, count: int) -> Figures:
    """Measure a client that writes to or reads from a new topic."""
    with nodes.topic() as topic:
        arguments = (nodes.bootstrap, topic, str(count), *more)
        if verb == "reads":
            _measure(module, OURS, "writes", *arguments, count=count)
        figures = _measure(module, library, verb, *arguments, count=count)
        assert end_offset(nodes.bootstrap, topic) == count, "the topic has each record once"
    return figures


def end_offset(bootstrap: str, topic: str) -> int:
    with closing(Consumer({"bootstrap.servers": bootstrap, "group.id": topic})) as consumer:
        return consumer.get_watermark_offsets(TopicPartition(topic, 0), _TIMEOUT_S)[1]


def _handle(contender: Contender, library: str, style: str, *, inserts: bool, times: int = 1) -> Figures:
    nodes = contender.shared()
    is_fast = style == "batches" or not inserts
    count = int((_BATCHED_RECORDS if is_fast else _SINGLE_RECORDS) * times * contender.scale)
    topic = contender.enter_once(f"{count} readings", readings_topic(nodes, count))
    measure = partial(_measure, "bench.programs.handlers", library, style, nodes.bootstrap, topic, str(count))
    if not inserts:
        return measure("", count=count)

    database = contender.enter_once("database", readings_database())
    database.execute("truncate readings")
    url = f"postgresql://{USER}:{PASSWORD}@127.0.0.1:{database.port}/{database.name}"
    figures = measure(url, count=count)

    inserted = database.execute("select count(*) from readings where pulse = %s", PULSE)
    assert inserted == [(count,)], "the table has a row for each record"
    return figures


def _measure(module: str, library: str, *arguments: str, count: int) -> Figures:
    took_s, cpu_s = run_client(module, library, *arguments)
    return {CPU_PER_RECORD: cpu_s / count * 1e6, RECORDS: count / took_s}


def run_client(module: str, library: str, *arguments: str) -> tuple[float, float]:
    """Run a client process, and return the elapsed seconds and the CPU seconds that it prints."""
    python = str(FRAMEWORKS / "bin/python") if library == FASTSTREAM else sys.executable
    command = [python, "-m", module, library, *arguments]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=_TIMEOUT_S, check=False)
    if done.returncode:
        raise RuntimeError(f"the client failed: {done.stderr[-1_000:]}")

    took_s, cpu_s = json.loads(done.stdout.splitlines()[-1])
    return took_s, cpu_s


@contextmanager
def registry_url(nodes: Nodes) -> Iterator[str]:
    with TemporaryDirectory() as directory, RegistryProcess(Path(directory), nodes.bootstrap) as registry:
        yield registry.url


@contextmanager
def readings_topic(nodes: Nodes, count: int) -> Iterator[str]:
    with nodes.topic(configs={"retention.ms": "-1"}) as topic:
        write_readings(nodes.bootstrap, topic, range(count))
        yield topic


@contextmanager
def readings_database() -> Iterator[Database]:
    with postgres_server() as server:
        database = server.database()
        database.execute(CREATE_TABLE)
        yield database


_BYTES = [
    Case(
        f"a Python client {verb} 100 B", partial(_bytes, library=each, verb=verb), (Contender,), library=each
    )
    for verb in ("writes", "reads")
    for each in WORK
]
_AVRO = [
    Case(f"a Python client {verb} Avro", partial(_avro, library=each, verb=verb), (Contender,), library=each)
    for verb in ("writes", "reads")
    for each in (OURS, CONFLUENT)
]
EMPTY_HANDLERS, INSERTING_HANDLERS = (
    [
        Case(
            f"process with {handler}, {'one INSERT' if inserts else 'empty'}",
            partial(_handle, library=each, style=style, inserts=inserts),
            (Contender,),
            library=each,
            needs=POSTGRES if inserts else None,
        )
        for style, handler in _STYLES.items()
        for each in (OURS, CONFLUENT, FASTSTREAM)
    ]
    for inserts in (False, True)
)
_LONG_BACKLOG = [
    Case(
        "process with a batch handler, empty, 10 x the records",
        partial(_handle, library=each, style="batches", inserts=False, times=10),
        (Contender,),
        library=each,
    )
    for each in (OURS, CONFLUENT, FASTSTREAM)
]
CASES = [*_BYTES, *_AVRO, *EMPTY_HANDLERS, *_LONG_BACKLOG, *INSERTING_HANDLERS]
