"""Run Ottla commands, and read the restored data with librdkafka."""

import os
import pty
import subprocess
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

from tests.support.oracle.ports import free_ports
from tests.support.paths import sources
from tests.support.scraping import get


def environment() -> dict[str, str]:
    return {**os.environ, "PYTHONPATH": sources(), "OTTLA_BACKUP_KEY": "the key of the test"}


def ottla(*arguments: object, code: int = 0, variables: Mapping[str, str] | None = None) -> str:
    command = [sys.executable, "-m", "ottla", *map(str, arguments)]
    done = subprocess.run(
        command, env={**environment(), **(variables or {})}, capture_output=True, text=True, timeout=120
    )
    assert done.returncode == code, f"exit code {done.returncode}: {done.stdout}{done.stderr}"
    assert "Traceback" not in done.stderr
    return done.stderr if code == 1 else done.stdout


def confirmed_at_terminal(*arguments: object) -> str:
    """Run a command, agree to its question, and return its output."""
    command = [sys.executable, "-m", "ottla", *map(str, arguments)]
    keyboard, terminal = pty.openpty()
    try:
        os.write(keyboard, b"y\n")
        return subprocess.check_output(command, env=environment(), stdin=terminal, text=True, timeout=120)
    finally:
        os.close(keyboard)
        os.close(terminal)


@contextmanager
def standby(*arguments: object) -> Iterator[tuple["subprocess.Popen[str]", str]]:
    """Yield a running standby, and the address of its metrics."""
    address = f"127.0.0.1:{free_ports(1)[0]}"
    command = [
        sys.executable,
        "-m",
        "ottla",
        "standby",
        "run",
        *map(str, arguments),
        "--metrics",
        address,
    ]
    with subprocess.Popen(command, env=environment(), stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process, address
        finally:
            process.kill()


def is_ready(address: str) -> bool:
    with suppress(OSError):
        return "\nottla_standby_ready 1" in get(address, "/metrics")[1]
    return False


def committed(bootstrap: str, topic: str, partition: int = 0, timeout_s: float = 60) -> list[bytes | None]:
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": "unused",
            "enable.partition.eof": True,
            "enable.auto.commit": False,
            "fetch.wait.max.ms": 10,
        }
    )
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING)])
    values = []
    while (message := consumer.poll(timeout_s)) is not None and not message.error():
        values.append(message.value())
    consumer.close()
    return values
