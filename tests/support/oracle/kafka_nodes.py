"""Run Apache Kafka nodes in a single JVM (`KafkaNodes.java`) so that they start faster."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.oracle.apache_kafka import CLUSTER_ID, LATEST, LOG4J, ApacheKafka, java
from tests.support.paths import ROOT

_RUNNER = ROOT / "tests/support/java/KafkaNodes.java"


class KafkaNodes:
    """A JVM that starts and stops nodes. If a node has stopped the JVM, the next command starts a new one."""

    def __init__(self, directory: Path, release: str = LATEST) -> None:
        self._release = release
        self._log4j, self._output = directory / "log4j2.yaml", directory / "kafka.out"
        self._log4j.write_text(LOG4J)
        self.process = self._start_jvm()

    def format(self, node: ApacheKafka) -> None:
        self._run("format", str(node.configure()), CLUSTER_ID)

    @contextmanager
    def running(self, node: ApacheKafka) -> Iterator[None]:
        """Start a node, and stop it at the end."""
        self.start(node)
        try:
            yield
        finally:
            self.stop(node)

    def start(self, node: ApacheKafka) -> None:
        self._run("start", str(node.configure()))

    def stop(self, node: ApacheKafka) -> None:
        self._run("stop", str(node.configure()))

    def kill(self) -> None:
        """End the JVM with all nodes."""
        self.process.kill()
        self.process.communicate()

    def _start_jvm(self) -> "subprocess.Popen[str]":
        flags = ("-Xmx768m", f"-Dlog4j2.configurationFile={self._log4j}")
        with self._output.open("w") as output:
            return subprocess.Popen(
                java(str(_RUNNER), flags=flags, version=self._release),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=output,
                text=True,
            )

    def _run(self, *command: str) -> None:
        if self.process.poll() is not None:
            self.process = self._start_jvm()
        assert self.process.stdin is not None, "stdin is a pipe"
        assert self.process.stdout is not None, "stdout is a pipe"
        self.process.stdin.write(" ".join(command) + "\n")
        self.process.stdin.flush()
        response = self.process.stdout.readline().strip()
        if response != "done":
            self.kill()
            raise AssertionError(
                f"{command[0]}: {response or 'the JVM ended'}\n{self._output.read_text()[-3000:]}"
            )
