"""Use Apache Kafka's log classes in a Java process, and describe Ottla's logs in the same format."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import batches
from ottla.protocol.records.records import records
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.loading.loading import open_log
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.state_machine.now import Now
from tests.server.core.log.a_log import START_MS, first_since, newest_record, read_all, run
from tests.server.core.log.memory_disk import CountingEntropy
from tests.support.oracle.apache_kafka import KAFKA_LIB
from tests.support.paths import ROOT
from tests.system.interchange.log.file_disk import RealDisk

PROGRAM = ROOT / "tests/support/java/KafkaLog.java"
NAME = TopicPartition("orders", 0)


class KafkaLog:
    """Sends commands to `KafkaLog.java`. Responses are lines of text. Raises AssertionError on a failure."""

    def __init__(self, process: "subprocess.Popen[str]") -> None:
        self._process = process

    def ask(self, *command: object) -> list[str]:
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        self._process.stdin.write(" ".join(map(str, command)) + "\n")
        self._process.stdin.flush()
        lines: list[str] = []
        while (line := self._process.stdout.readline().rstrip("\n")) != ".":
            lines.append(line)
        assert not any(line.startswith("failed ") for line in lines), lines
        return lines

    def open(self, folder: Path, *, clean: bool, recovery_point: int = 0, **config: Any) -> None:
        """Open a log with Kafka. `segment_bytes` sets `segment.bytes`."""
        settings = [f"{name.replace('_', '.')}={value}" for name, value in config.items()]
        self.ask("open", folder, str(clean).lower(), recovery_point, *settings)


@contextmanager
def kafka_log_process() -> Iterator[KafkaLog]:
    flags = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m")
    command = ["java", *flags, "-cp", f"{KAFKA_LIB}/*", str(PROGRAM)]
    with subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
    ) as process:
        yield KafkaLog(process)
        assert process.stdin is not None
        process.stdin.close()


def load_log(folder: Path, *, clean: bool, ms: int = 0, **config: Any) -> PartitionLog:
    """Open a log with Ottla."""
    log, _ = run(
        open_log(
            RealDisk(),
            str(folder),
            NAME,
            LogConfig(**config),
            entropy=CountingEntropy(),
            now=Now(ms, START_MS + ms),
            clean=clean,
        )
    )
    return log


def describe(log: PartitionLog) -> list[str]:
    """Describe a log in the format of KafkaLog's `describe`."""
    end = log.log_end_offset
    return [
        f"start {log.log_start_offset}",
        f"end {end}",
        f"stable {log.last_stable_offset(end)}",
        f"segments {log.segments.base_offsets}",
        *(f"epoch {epoch} {start}" for epoch, start in log.epochs.entries()),
        *sorted(
            f"producer {p.producer_id} {p.epoch} {p.last_sequence} {p.last_timestamp} {p.coordinator_epoch} "
            f"{p.transaction_start}"
            for p in log.producers()
        ),
        *(
            f"aborted {a.producer_id} {a.first_offset} {a.last_offset} {a.last_stable_offset}"
            for a in log.segments.aborted_transactions(log.log_start_offset, end)
        ),
    ]


def read(log: PartitionLog) -> list[str]:
    """Describe all records in the format of KafkaLog's `read`."""
    data = read_all(log)
    lines: list[str] = []
    for position, h in batches(data):
        horizon = -1 if h.delete_horizon is None else h.delete_horizon
        lines.append(
            f"batch {h.base_offset} {h.last_offset} {h.leader_epoch} {h.compression} {h.timestamp_type} "
            f"{h.max_timestamp} {h.producer_id} {h.producer_epoch} {h.base_sequence} "
            f"{str(h.is_transactional).lower()} {str(h.is_control).lower()} {horizon}"
        )
        for r in records(data, position, h):
            headers = "".join(f" {key} {_hex(value)}" for key, value in r.headers)
            lines.append(f"record {r.offset} {r.timestamp} {_hex(r.key)} {_hex(r.value)}{headers}")
    return lines


def time(log: PartitionLog, timestamp: int) -> list[str]:
    """Look up an offset by timestamp, in the format of KafkaLog's `time`. -3 means the largest timestamp."""
    found = newest_record(log) if timestamp == -3 else first_since(log, timestamp)
    return ["none" if found is None else f"{found.timestamp} {found.offset} {found.leader_epoch}"]


def _hex(data: bytes | None) -> str:
    return "null" if data is None else "x" + data.hex()
