"""Commands that print or read many records through a pipe. Their CPU time includes their startup.

The baseline is kcat, which copies the same records without decoding them. A table's baseline is the same
command with `--json`.
"""

import resource
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

import msgspec

from bench.cases.baselines import beside_baseline
from bench.cases.client_features import dead_letters
from bench.cases.python_clients import end_offset, readings_topic, registry_url
from bench.harness.contenders import Contender
from bench.harness.nodes import TIMEOUT_S, Nodes
from bench.harness.results import KCAT, OURS
from bench.programs.readings import AVRO_SCHEMA, Reading, reading
from ottla.client import Topic
from ottla.client.blocking import Producer
from ottla.client.schemas import Avro, SchemaRegistry

_OTTLA = (sys.executable, "-m", "ottla")
_HAS_PROBLEMS = 3


def _run(*command: str, stdin: bytes = b"", exit_code: int = 0) -> tuple[float, bytes]:
    """Run a command, and return its CPU seconds and its output."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run(command, input=stdin, capture_output=True, timeout=TIMEOUT_S, check=False)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)

    assert done.returncode == exit_code, done.stderr[-1_000:]
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, done.stdout


def _table(contender: Contender, library: str, count: int) -> float:
    nodes = contender.shared()
    topic = contender.enter_once(f"{count} dead letters", dead_letters(nodes, count))
    options = [f"--limit={count}", *["--json"] * (library != OURS)]

    cpu_s, output = _run(
        *_OTTLA, "dead-letters", f"{topic}.failed", nodes.bootstrap, *options, exit_code=_HAS_PROBLEMS
    )
    assert output.count(b"ValueError") == count, "the output has each dead letter"
    return cpu_s


def _tail(contender: Contender, library: str, count: int, *, is_avro: bool) -> float:
    nodes = contender.shared()
    if is_avro:
        registry = contender.enter_once("registry", registry_url(nodes))
        topic = contender.enter_once(f"{count} Avro readings", _avro_readings(nodes, registry, count))
    else:
        registry = "none"
        topic = contender.enter_once(f"{count} readings", readings_topic(nodes, count))

    if library == OURS:
        options = "--from-beginning", "--no-follow", f"--registry={registry}"
        cpu_s, output = _run(*_OTTLA, "tail", topic, nodes.bootstrap, *options)
        assert output.count(b"36.8") >= count, "the output has each temperature"
    else:
        layout = r"%T  partition %p  offset %o  key %k\n  %s\n"
        cpu_s, output = _run("kcat", "-C", "-e", "-q", "-b", nodes.bootstrap, "-t", topic, "-f", layout)
    assert output.count(b"  offset ") == count, "the output has each record"
    return cpu_s


def _produce(contender: Contender, library: str, count: int, *, as_json: bool) -> float:
    nodes = contender.shared()
    readings = map(reading, range(count))
    if library == OURS and as_json:
        lines = [msgspec.json.encode({"key": value.patient, "value": value}) for value in readings]
    else:
        lines = [b"%b\t%b" % (value.patient.encode(), msgspec.json.encode(value)) for value in readings]

    with nodes.topic() as topic:
        if library != OURS:
            command = ["kcat", "-P", "-K\t", "-Xenable.idempotence=true", "-b", nodes.bootstrap, "-t", topic]
        elif as_json:
            command = [*_OTTLA, "produce", topic, nodes.bootstrap, "--json", "--registry=none"]
        else:
            options = "--bootstrap-server", nodes.bootstrap, "--reader-property", "parse.key=true"
            command = [*_OTTLA, "console-producer", "--topic", topic, *options]

        cpu_s, _ = _run(*command, stdin=b"\n".join([*lines, b""]))
        assert end_offset(nodes.bootstrap, topic) == count, "the topic has each record once"
    return cpu_s


@contextmanager
def _avro_readings(nodes: Nodes, registry: str, count: int) -> Iterator[str]:
    """Yield a topic whose temperatures are 32-bit floats, which cost more to print than doubles."""
    serde = Avro(SchemaRegistry(registry), AVRO_SCHEMA.replace('"double"', '"float"'), Reading)
    with nodes.topic() as topic:
        readings = Topic(topic, key=str, value=serde)
        with Producer(bootstrap_servers=nodes.bootstrap) as producer:
            for value in map(reading, range(count)):
                producer.enqueue(readings, value, key=value.patient)
        yield topic


CASES = [
    *beside_baseline("a table of dead letters", _table, 1_000),
    *beside_baseline("tail into a pipe, JSON", partial(_tail, is_avro=False), 10_000, needs=KCAT),
    *beside_baseline("tail into a pipe, Avro with floats", partial(_tail, is_avro=True), 10_000, needs=KCAT),
    *beside_baseline("produce --json", partial(_produce, as_json=True), 20_000, needs=KCAT),
    *beside_baseline("the console producer", partial(_produce, as_json=False), 20_000, needs=KCAT),
]
