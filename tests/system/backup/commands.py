"""Runs Ottla's commands, and reads what they have restored with librdkafka."""

import os
import subprocess
import sys
from collections.abc import Mapping

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

from tests.support.paths import sources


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


def committed(bootstrap: str, topic: str, partition: int = 0) -> list[bytes | None]:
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
    while (message := consumer.poll(60)) is not None and not message.error():
        values.append(message.value())
    consumer.close()
    return values
