"""Ottla's tools print the same as Apache Kafka's tools, byte for byte.

`record.py` records Kafka's outputs. `masks.py` masks values that differ between runs.
"""

import re
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from difflib import unified_diff
from pathlib import Path

import pytest

from tests.cli.kafka import our_tools
from tests.cli.kafka.steps import Node, addresses, change_node, write_file
from tests.cli.kafka.transcript import DATA, GOLDEN, Output, Step, brokers_of, read_transcript, settings_of
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.nodes.our_cluster import our_cluster
from tests.support.waiting import wait_until

_SETTINGS_OF_APACHE_NODE = ("group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=3")
FSYNC_DEFAULT = (
    "flush.messages={0} sensitive=false synonyms={{DEFAULT_CONFIG:log.flush.interval.messages={0}}}"
)
_FEATURE = re.compile(r"^Feature: (\S+)", re.MULTILINE)
_UNSUPPORTED = re.compile(r"^\t(\w+\(\d+\)): UNSUPPORTED", re.MULTILINE)
_JSON_CAUSE = re.compile(r"Caused by: \S+JsonParseException: .*\n")
_SHARE_START = re.compile(r"^(busy +bills +\d +)0( +)0$", re.MULTILINE)
"""A share group's start offset and lag, which Ottla stores at the first fetch (docs/compatibility.md)."""


@pytest.mark.parametrize("transcript", sorted(GOLDEN.glob("*.txt")), ids=lambda path: path.stem)
def test_our_tool_output_matches_kafka(transcript: Path, tmp_path: Path) -> None:
    steps = read_transcript(transcript)
    with ExitStack() as stack:
        variables = {"$T": str(tmp_path), "$D": str(DATA)}
        nodes = stack.enter_context(our_nodes(tmp_path, brokers_of(steps), settings_of(steps)))
        if nodes:
            variables |= addresses(nodes, max(nodes))
        differences: list[str] = []
        for step in steps:
            if step.kind == "broker":
                change_node(step, nodes)
            else:
                differences += _differences(step, tmp_path, variables, stack)
    assert not differences, "\n" + "\n".join(differences)


@contextmanager
def our_nodes(directory: Path, brokers: int, settings: Mapping[str, str]) -> Iterator[Mapping[int, Node]]:
    """Start nodes. Yields brokers by id, followed by the controller if it is a separate node."""
    if brokers > 1:
        with our_cluster(directory, controllers=1, brokers=brokers) as cluster:
            yield cluster.nodes
    elif brokers:
        node = OttlaNode(directory / "node")
        node.overrides = [
            # The transcripts show clients at 127.0.0.1, but localhost may also mean ::1.
            f"listeners=PLAINTEXT://127.0.0.1:{node.port},CONTROLLER://127.0.0.1:{node.controller_port}",
            f"advertised.listeners=PLAINTEXT://localhost:{node.port}",
            f"controller.quorum.bootstrap.servers=127.0.0.1:{node.controller_port}",
            *_SETTINGS_OF_APACHE_NODE,
            *(f"{key}={value}" for key, value in settings.items()),
        ]
        try:
            node.start()
            yield {1: node}
        finally:
            node.kill()
    else:
        yield {}


def _differences(step: Step, directory: Path, variables: dict[str, str], stack: ExitStack) -> Iterator[str]:
    if step.kind == "file":
        write_file(step, directory, variables)
    elif step.kind == "&":
        process = our_tools.start(step.words(variables))
        stack.callback(process.wait)
        stack.callback(process.kill)
    elif step.kind == "?":
        wait_until(
            lambda: step.awaited in our_tools.output_of(step.words(variables), [], variables).out, step.text
        )
    elif step.kind == "$":
        ours = our_tools.output_of(step.words(variables), step.stdin, variables)
        expected = _adapted(step.expected, ours)
        if ours != expected:
            yield f"{step.kind} {step.text}"
            yield from unified_diff(_lines(expected), _lines(ours), "Apache Kafka", "Ottla", lineterm="", n=1)


def _adapted(expected: Output, ours: Output) -> Output:
    """Adapt Kafka's output to Ottla's documented differences, and to the APIs and features that it lacks."""
    out = expected.out.replace(FSYNC_DEFAULT.format(2**63 - 1), FSYNC_DEFAULT.format(1))
    if "Feature: " in out and expected.code == 0:
        supported = set(_FEATURE.findall(ours.out))
        lines = (line for line in out.splitlines(keepends=True) if set(_FEATURE.findall(line)) <= supported)
        out = "".join(lines)
    for name in _UNSUPPORTED.findall(ours.out):
        line = re.compile(rf"^\t{re.escape(name)}: .*?(,?)$", re.MULTILINE)
        out = line.sub(rf"\t{name}: UNSUPPORTED\1", out)
    for start in _SHARE_START.finditer(ours.out):
        out = out.replace(start.expand(r"\1-\2-"), start[0])
    err = expected.err
    if cause := _JSON_CAUSE.search(ours.err):
        err = err.removesuffix("\n") + cause[0] + "\n"
    return Output(out, err, expected.code)


def _lines(output: Output) -> list[str]:
    return [*output.out.split("\n"), "--- stderr", *output.err.split("\n"), f"--- exit {output.code}"]
