"""Run Apache Kafka nodes and tools from the jars in build/kafka."""

import hashlib
import signal
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from ottla import KAFKA_VERSION
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_for_output

LATEST = KAFKA_VERSION
PREVIOUS = "4.3.1"
"""The release before `LATEST`. Tests share clusters and directories with it, and use its Kafka Connect."""
OLDEST = "4.0.2"
"""The oldest release that shares clusters and directories with Ottla. Only `make nightly` downloads it."""


def jars(version: str) -> Path:
    """Return the folder with the jars of a release."""
    return ROOT / "build/kafka" / version


KAFKA_LIB = jars(LATEST)
CLUSTER_ID = "T0ttlaTestClusterIdAAA"
_FAST_START = (
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
)
LOG4J = """
Configuration:
  Appenders:
    Console: {name: out, PatternLayout: {pattern: "[%d] %p %m (%c)%n"}}
  Loggers:
    Root: {level: INFO, AppenderRef: {ref: out}}
    Logger: {name: kafka.authorizer.logger, level: "${sys:authorizer.log.level:-TRACE}"}
"""


def java(
    main: str, *arguments: str, flags: Sequence[str] = ("-Xmx512m",), version: str = LATEST
) -> list[str]:
    """Return the command that runs `main`, a Java class or source file, with all of Kafka's jars."""
    class_path = f"{jars(version)}/*"
    if main.endswith(".java"):
        class_path += f":{compiled(Path(main), version)}"
        main = Path(main).stem
    return ["java", *flags, *_FAST_START, "-cp", class_path, main, *arguments]


def compiled(source: Path, version: str = LATEST) -> Path:
    """Return the folder with the classes of a source file. All runs and processes share one compilation."""
    digest = hashlib.sha256(source.read_bytes()).hexdigest()[:16]
    classes = ROOT / "build/java" / f"{source.stem}-{version}-{digest}"
    if not classes.exists():
        classes.parent.mkdir(exist_ok=True)
        with TemporaryDirectory(dir=classes.parent) as temporary:
            output = Path(temporary, "classes")
            options = ["-proc:none", "-nowarn", "-cp", f"{jars(version)}/*", "-d", str(output)]
            subprocess.run(["javac", *(f"-J{flag}" for flag in _FAST_START), *options, source], check=True)
            with suppress(OSError):  # another process has compiled the file at the same time
                output.rename(classes)
    return classes


def run_tool(
    main: str, *arguments: str, stdin: str = "", timeout_s: float = 60, version: str = LATEST
) -> "subprocess.CompletedProcess[str]":
    """Run one of Kafka's tools and wait until it ends. The output is text."""
    command = java(main, *arguments, version=version)
    return subprocess.run(
        command, input=stdin, capture_output=True, text=True, timeout=timeout_s, check=False
    )


@dataclass
class ApacheKafka:
    """A combined node of Apache Kafka with its own directory."""

    directory: Path
    static_voter: bool = False
    overrides: Mapping[str, str] = field(default_factory=dict)
    format_arguments: Sequence[str] = ()
    version: str = LATEST
    main: str = "kafka.Kafka"
    """The Java class or source file to start."""

    def __post_init__(self) -> None:
        self.port, self.controller_port = free_ports(2)
        self.process: subprocess.Popen[bytes] | None = None

    @property
    def bootstrap(self) -> str:
        return f"127.0.0.1:{self.port}"

    @property
    def data(self) -> Path:
        return self.directory / "data"

    @property
    def output(self) -> Path:
        return self.directory / "kafka.out"

    def configure(self) -> Path:
        """Write server.properties."""
        quorum = (
            {"controller.quorum.voters": f"1@127.0.0.1:{self.controller_port}"}
            if self.static_voter
            else {"controller.quorum.bootstrap.servers": f"127.0.0.1:{self.controller_port}"}
        )
        values = {
            "process.roles": "broker,controller",
            "node.id": "1",
            "listeners": f"PLAINTEXT://127.0.0.1:{self.port},CONTROLLER://127.0.0.1:{self.controller_port}",
            "advertised.listeners": f"PLAINTEXT://127.0.0.1:{self.port},CONTROLLER://127.0.0.1:{self.controller_port}",
            "controller.listener.names": "CONTROLLER",
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
            "log.dirs": str(self.data),
            "offsets.topic.num.partitions": "3",
            "offsets.topic.replication.factor": "1",
            "transaction.state.log.num.partitions": "3",
            "transaction.state.log.replication.factor": "1",
            "transaction.state.log.min.isr": "1",
            "share.coordinator.state.topic.num.partitions": "3",
            "share.coordinator.state.topic.replication.factor": "1",
            "share.coordinator.state.topic.min.isr": "1",
            "group.initial.rebalance.delay.ms": "0",
            **quorum,
            **self.overrides,
        }
        self.directory.mkdir(parents=True, exist_ok=True)
        path = self.directory / "server.properties"
        path.write_text("".join(f"{key}={value}\n" for key, value in values.items()))
        (self.directory / "log4j2.yaml").write_text(LOG4J)
        return path

    def format(self) -> None:
        mode = () if self.static_voter else ("--standalone",)
        completed = run_tool(
            "kafka.tools.StorageTool",
            "format",
            *mode,
            "-t",
            CLUSTER_ID,
            "-c",
            str(self.configure()),
            *self.format_arguments,
            version=self.version,
        )
        assert completed.returncode == 0, completed.stdout + completed.stderr

    def start(self, timeout_s: float = 240) -> None:
        path = self.configure()
        flags = ("-Xmx512m", f"-Dlog4j2.configurationFile={self.directory / 'log4j2.yaml'}")
        command = java(self.main, str(path), flags=flags, version=self.version)
        with self.output.open("ab") as output:
            start = output.tell()
            self.process = subprocess.Popen(command, stdout=output, stderr=output)
        wait_for_output(self.process, self.output, "Kafka Server started", start=start, timeout_s=timeout_s)

    def stop(self) -> None:
        self._end(signal.SIGTERM)

    def kill(self) -> None:
        self._end(signal.SIGKILL)

    def _end(self, signal_number: signal.Signals) -> None:
        process, self.process = self.process, None
        if process is not None:
            process.send_signal(signal_number)
            process.wait(60)


@contextmanager
def apache_kafka(directory: Path, **options: Any) -> Iterator[ApacheKafka]:
    """Format and start a node, and kill it at the end."""
    node = ApacheKafka(directory, **options)
    node.format()
    try:
        node.start()
        yield node
    finally:
        node.kill()
