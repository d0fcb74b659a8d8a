"""Run Kafka's tools in one JVM (`tests/support/java/EveryTool.java`)."""

import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from struct import Struct
from typing import IO

from tests.support.oracle.apache_kafka import java
from tests.support.paths import ROOT

LOG4J = """
Configuration:
  Appenders:
    Console: {name: STDERR, target: SYSTEM_ERR, follow: true, PatternLayout: {pattern: "[%d] %p %m (%c)%n"}}
  Loggers:
    Root: {level: WARN, AppenderRef: {ref: STDERR}}
"""
"""Logging configuration of the tools: only warnings and errors, on standard error."""
_RUNNER = ROOT / "tests/support/java/EveryTool.java"
_COUNT, _SIZE = Struct(">i"), Struct(">H")


class KafkaTools:
    """A JVM that runs tools on request."""

    def __init__(self, requests: IO[bytes], responses: IO[bytes]) -> None:
        self._requests, self._responses = requests, responses

    def run(self, java_class: str, arguments: Sequence[str], stdin: str) -> tuple[str, str, int]:
        """Run one tool. Returns its standard output, standard error and exit code."""
        command = [java_class, *arguments]
        self._requests.write(
            _COUNT.pack(len(command)) + b"".join(_packed(argument) for argument in (*command, stdin))
        )
        self._requests.flush()
        (code,) = _COUNT.unpack(self._responses.read(_COUNT.size))
        return self._text(), self._text(), code

    def _text(self) -> str:
        (size,) = _COUNT.unpack(self._responses.read(_COUNT.size))
        return self._responses.read(size).decode()


@contextmanager
def kafka_tools(log4j: Path) -> Iterator[KafkaTools]:
    flags = ("-Xmx512m", f"-Dlog4j2.configurationFile={log4j}")
    command = java(str(_RUNNER), flags=flags)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdin is not None, "stdin is a pipe"
        assert process.stdout is not None, "stdout is a pipe"
        yield KafkaTools(process.stdin, process.stdout)
        process.stdin.close()


def _packed(text: str) -> bytes:
    data = text.encode()
    return _SIZE.pack(len(data)) + data
