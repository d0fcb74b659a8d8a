"""Operate a deployed cluster as documented, while another client library writes transactions to it."""

import json
import re
import shlex
import socket
import ssl
import subprocess
import time
from base64 import b64encode
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from textwrap import dedent
from typing import Any
from urllib.request import Request, urlopen
from uuid import uuid4

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition

from tests.support.repeated import Repeated
from tests.support.waiting import wait_until

_TOPIC = "vitals"
_PARTITIONS = range(6)
_OUTAGE_S_MAX = 600
BACKUP_KEY = "OTTLA_BACKUP_KEY=the-key-of-the-test\n"
DECLARATIONS = """
users:
  lab: {password: change-me}
acls:
  connect: [{allow: read, topic: vitals}]
connectors:
  archive:
    config:
      connector.class: FileStreamSink
      topics: vitals
      file: /files/vitals.txt
      value.converter: org.apache.kafka.connect.storage.StringConverter
"""


def shell(commands: str, directory: Path, *, succeeds: bool = True) -> str:
    """Run commands until one fails, and return their output. For an expected failure, add its errors."""
    completed = subprocess.run(
        ["bash", "-eo", "pipefail", "-c", commands],
        cwd=directory,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )
    output = completed.stdout + completed.stderr
    assert (completed.returncode == 0) == succeeds, f"{commands}\n{output[-5_000:]}"
    return completed.stdout if succeeds else output


def commands_of(page: Path, heading: str) -> str:
    """Return a section's `sh` blocks, from a platform's own page or else from the page on maintenance."""
    note = ""
    if f"\n## {heading}\n" not in page.read_text():
        page, note = page.with_name("maintenance.md"), f"<!-- needs {page.stem} -->\n"
    section = page.read_text().split(f"\n## {heading}\n")[1].partition("\n## ")[0]
    commands = "".join(re.findall(rf"^{note}```sh\n(.*?)^```", section, re.MULTILINE | re.DOTALL))
    assert commands, f"{heading} has no commands"
    return commands


def steps_of(page: Path, heading: str) -> list[str]:
    """Return the `shell` blocks of a section, also those in lists. They may contain placeholders."""
    section = page.read_text().split(f"\n## {heading}\n")[1].partition("\n## ")[0]
    return list(map(dedent, re.findall(r"^ *```shell\n(.*?)^ *```", section, re.MULTILINE | re.DOTALL)))


def compose_config(file: Path, **variables: str) -> Any:
    """Return a Compose file with all its profiles, as Compose renders it. This needs no engine."""
    assignments = shlex.join(f"{name}={value}" for name, value in variables.items())
    command = f"docker-compose -f {file.name} --profile '*' config --format json"
    return json.loads(shell(f"env -u COMPOSE_PROJECT_NAME {assignments} {command}", file.parent))


def next_restore_point(run: Callable[[str], str], admin: str) -> str:
    """Wait for a restore point in /backups/first that has all records so far, and return its time."""
    now = datetime.now(UTC)

    def latest_two() -> list[str]:
        run(f"{admin} topics create change-{uuid4()}")  # an idle cluster gets few restore points
        points = json.loads(run(f"{admin} backup list /backups/first --json --limit 2"))["restorePoints"]
        assert not points[0]["omissions"]
        return [point["time"] for point in points]

    wait_until(lambda: datetime.fromisoformat(latest_two()[-1]) > now, timeout_s=180, interval_s=1)
    return latest_two()[0]


def own_address(peer: str) -> str:
    """Return the address that this machine has in the network of `peer`."""
    with socket.socket(type=socket.SOCK_DGRAM) as probe:
        probe.connect((peer, 9))  # sends nothing
        return str(probe.getsockname()[0])


def get_as_admin(url: str, password: str, authority: Path) -> str:
    request = Request(
        url, headers={"Authorization": f"Basic {b64encode(f'admin:{password}'.encode()).decode()}"}
    )
    with urlopen(request, context=ssl.create_default_context(cafile=authority), timeout=60) as response:
        return str(response.read().decode())


class Load:
    """The application `ward` of the pages. Transaction n writes the number n to every partition."""

    def __init__(self, bootstrap: str, authority: Path) -> None:
        self._client: dict[str, Any] = {
            "bootstrap.servers": bootstrap,
            "security.protocol": "SASL_SSL",
            "ssl.ca.location": str(authority),
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": "ward",
            "sasl.password": "change-me",
            "reconnect.backoff.max.ms": 1_000,
            "log_level": 0,
        }
        self._committed = 0
        self._slowest_s = 0.0

    @contextmanager
    def running(self) -> Iterator[None]:
        """Write during the block. Then check that each partition has each committed number once, in order."""
        self._producer = Producer(
            self._client | {"transactional.id": "ward", "transaction.timeout.ms": _OUTAGE_S_MAX * 1000}
        )
        self._producer.init_transactions(120)
        with Repeated(self._write, pause_s=0.5):
            self.expect_progress()
            yield
            self.expect_progress()
        self.expect_all_records()

    def expect_all_records(self) -> None:
        assert self._read() == {partition: list(range(self._committed)) for partition in _PARTITIONS}

    def expect_progress(self) -> None:
        goal = self._committed + 2
        wait_until(lambda: self._committed >= goal, "two more transactions", timeout_s=180)

    def expect_no_outage(self) -> None:
        self.expect_progress()
        print(f"The slowest of {self._committed} transactions took {self._slowest_s:.1f} s.")  # noqa: T201
        assert self._slowest_s < 90

    def brokers_with_replicas(self) -> set[int]:
        partitions = self._producer.list_topics(_TOPIC, timeout=60).topics[_TOPIC].partitions
        return {broker for partition in partitions.values() for broker in partition.replicas}

    def _write(self) -> None:
        started_s = time.monotonic()
        self._producer.begin_transaction()
        try:
            for partition in _PARTITIONS:
                self._producer.produce(_TOPIC, b"%d" % self._committed, partition=partition)
            self._producer.commit_transaction(_OUTAGE_S_MAX)
            self._committed += 1
        except KafkaException as failure:
            if not failure.args[0].txn_requires_abort():
                raise
            self._producer.abort_transaction(_OUTAGE_S_MAX)
        self._slowest_s = max(self._slowest_s, time.monotonic() - started_s)

    def _read(self) -> dict[int, list[int]]:
        numbers: dict[int, list[int]] = {partition: [] for partition in _PARTITIONS}
        consumer = Consumer(self._client | {"group.id": "ward", "enable.auto.commit": False})
        consumer.assign([TopicPartition(_TOPIC, partition, OFFSET_BEGINNING) for partition in _PARTITIONS])
        while messages := consumer.consume(10_000, timeout=10):
            for message in messages:
                assert not message.error()
                numbers[message.partition() or 0].append(int(message.value() or b""))
        consumer.close()
        return numbers
