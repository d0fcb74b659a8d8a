"""Record the outputs of Apache Kafka's tools in the transcripts: `python -m tests.cli.kafka.record [NAME …]`.

`--usage` records the usage texts. Ottla's tools print them and derive their options from them.
"""

import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path

from tests.cli.kafka.kafka_tools import LOG4J, KafkaTools, kafka_tools
from tests.cli.kafka.masks import masked, with_sorted_operations
from tests.cli.kafka.steps import Node, addresses, change_node, write_file
from tests.cli.kafka.transcript import (
    DATA,
    GOLDEN,
    TOOLS,
    Step,
    brokers_of,
    read_transcript,
    settings_of,
    transcript_text,
)
from tests.support.oracle.apache_cluster import apache_cluster
from tests.support.oracle.apache_kafka import apache_kafka, java
from tests.support.paths import usage_file
from tests.support.waiting import wait_until

_NEED_OWN_JVM = frozenset(
    {
        "kafka-cluster",
        "kafka-console-share-consumer",
        "kafka-metadata-shell",
        "kafka-verifiable-consumer",
        "kafka-verifiable-producer",
        "kafka-verifiable-share-consumer",
    }
)
"""Tools that exit the JVM or read from the terminal."""


def main(names: list[str]) -> None:
    if names == ["--usage"]:
        for tool in TOOLS.values():
            text = usage_text(tool.java_class)
            if text is not None:
                usage_file(tool.command).write_text(text)
        return
    for path in sorted(GOLDEN.glob("*.txt")):
        if not names or path.stem in names:
            sys.stdout.write(f"{path.stem}\n")
            sys.stdout.flush()
            path.write_text(transcript_text(record_transcript(read_transcript(path))))


def _nodes(
    directory: Path, brokers: int, settings: Mapping[str, str]
) -> AbstractContextManager[Mapping[int, Node]]:
    if brokers == 0:
        return nullcontext({})
    if brokers > 1:
        return apache_cluster(directory, brokers)
    return _one_node(directory / "node", settings)


@contextmanager
def _one_node(directory: Path, settings: Mapping[str, str]) -> Iterator[Mapping[int, Node]]:
    with apache_kafka(directory, overrides=settings) as node:
        yield {1: node}


Nodes = Callable[[Path, int, Mapping[str, str]], AbstractContextManager[Mapping[int, Node]]]


def record_transcript(steps: list[Step], nodes_in: Nodes = _nodes) -> list[Step]:
    """Run a transcript with Apache Kafka's tools and store their outputs in its steps. Returns the steps."""
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        variables = {"$T": str(directory), "$D": str(DATA)}
        nodes = stack.enter_context(nodes_in(directory, brokers_of(steps), settings_of(steps)))
        if nodes:
            variables |= addresses(nodes, max(nodes))
        log4j = directory / "tools-log4j2.yaml"
        log4j.write_text(LOG4J)
        recorder = _Recorder(directory, variables, log4j, stack.enter_context(kafka_tools(log4j)))
        for step in steps:
            if step.kind == "broker":
                change_node(step, nodes)
            elif step.kind == "&":
                stack.enter_context(recorder.in_background(step))
            else:
                recorder.run(step)
    return steps


@dataclass(frozen=True)
class _Recorder:
    """Runs the steps of a transcript with Apache Kafka's tools."""

    directory: Path
    variables: dict[str, str]
    log4j: Path
    tools: KafkaTools

    def run(self, step: Step) -> None:
        if step.kind == "file":
            write_file(step, self.directory, self.variables)
        elif step.kind == "?":
            wait_until(lambda: step.awaited in self._output_of(step)[0], step.text)
        elif step.kind == "$":
            out, err, step.code = self._output_of(step)
            step.out, step.err = masked(out, self.variables), masked(err, self.variables)

    @contextmanager
    def in_background(self, step: Step) -> Iterator[None]:
        """Run a command in the background until the end of the transcript."""
        process = subprocess.Popen(self._java(step), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        yield
        process.kill()
        process.wait()

    def _output_of(self, step: Step) -> tuple[str, str, int]:
        tool, *arguments = step.words(self.variables)
        stdin = "".join(f"{line}\n" for line in step.stdin)
        if tool in _NEED_OWN_JVM:
            completed = subprocess.run(
                self._java(step), input=stdin, capture_output=True, text=True, timeout=60
            )
            return completed.stdout, completed.stderr, completed.returncode
        return self.tools.run(TOOLS[tool].java_class, arguments, stdin)

    def _java(self, step: Step) -> list[str]:
        """Return the command that runs the tool in its own JVM."""
        tool, *arguments = step.words(self.variables)
        flags = ("-Xmx256m", f"-Dlog4j2.configurationFile={self.log4j}")
        return java(TOOLS[tool].java_class, *arguments, flags=flags)


def usage_text(java_class: str) -> str | None:
    """Return the output of `--help` without its first line, or None if the tool does not use joptsimple."""
    completed = subprocess.run(java(java_class, "--help"), capture_output=True, text=True, timeout=60)
    _, _, text = completed.stderr.partition("\n")
    return with_sorted_operations(text) if text.startswith("Option ") else None


if __name__ == "__main__":
    main(sys.argv[1:])
