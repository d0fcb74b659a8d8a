"""Tests that Apache Kafka opens, reads and dumps logs that Ottla wrote."""

from pathlib import Path

import pytest

from ottla.cli.kafka.dump_log.producer_dump import dump_producers
from ottla.protocol.ids import Offset
from ottla.server.core.log.files.checkpoints import PARTITION_METADATA, partition_metadata
from tests.server.core.log.a_log import START_MS, at
from tests.system.interchange.log.file_disk import RealDisk
from tests.system.interchange.log.kafka_log import KafkaLog, describe, load_log, read, time
from tests.system.interchange.log.sample_log import SMALL, SMALL_FOR_KAFKA, write_sample_log

pytestmark = pytest.mark.needs("kafka")
TIMES = (0, START_MS, START_MS + 11, START_MS + 25, START_MS + 120, START_MS + 203, START_MS + 9_999, -3)


def test_kafka_reads_the_same_log_after_ottla_shuts_down_cleanly(tmp_path: Path, kafka: KafkaLog) -> None:
    log = write_sample_log(tmp_path / "orders-0")
    log.close(at())
    kafka.open(tmp_path / "orders-0", clean=True, **SMALL_FOR_KAFKA)
    assert kafka.ask("describe") == describe(log)
    assert kafka.ask("read") == read(log)
    for timestamp in TIMES:
        assert kafka.ask("time", timestamp) == time(log, timestamp)


def test_kafka_recovers_the_same_log_after_ottla_was_killed(tmp_path: Path, kafka: KafkaLog) -> None:
    log = write_sample_log(tmp_path / "orders-0")
    active = Path(log.segments.active.file.path)
    with active.open("ab") as file:
        file.write(b"\0" * 30)
    indexes = {path: path.read_bytes() for path in active.parent.glob("*index") if path.stem != active.stem}
    kafka.open(tmp_path / "orders-0", clean=False, recovery_point=log.recovery_point, **SMALL_FOR_KAFKA)
    assert kafka.ask("describe") == describe(log)
    assert kafka.ask("read") == read(log)
    assert {path: path.read_bytes() for path in indexes} == indexes, (
        "Kafka rebuilds indexes that are equal to Ottla's"
    )


def test_kafka_and_ottla_take_turns_appending_to_the_same_log(tmp_path: Path, kafka: KafkaLog) -> None:
    folder = tmp_path / "orders-0"
    write_sample_log(folder).close(at())
    kafka.open(folder, clean=True, **SMALL_FOR_KAFKA)
    kafka.ask("truncate", 70)
    description, output = kafka.ask("describe"), kafka.ask("read")
    kafka.ask("close")
    log = load_log(folder, clean=True, **SMALL)
    assert describe(log) == description
    assert read(log) == output


def test_kafka_reads_the_same_log_after_ottla_truncated_it(tmp_path: Path, kafka: KafkaLog) -> None:
    log = write_sample_log(tmp_path / "orders-0")
    log.truncate_to(Offset(log.segments.active.base_offset), at())
    log.close(at())
    kafka.open(tmp_path / "orders-0", clean=True, **SMALL_FOR_KAFKA)
    assert kafka.ask("describe") == describe(log)
    assert kafka.ask("read") == read(log)


def test_both_tools_print_each_producers_last_batch_from_a_snapshot(
    tmp_path: Path, kafka: KafkaLog, capsys: pytest.CaptureFixture[str]
) -> None:
    log = write_sample_log(folder := tmp_path / "orders-0")
    log.close(at())
    assert any(len(entry.batches) > 1 for entry in log.producers())
    snapshot = folder / f"{log.log_end_offset:020d}.snapshot"

    dump_producers(str(snapshot))

    theirs = [line for line in kafka.ask("dump", snapshot) if line.startswith("producerId")]
    assert capsys.readouterr().out.splitlines() == theirs


def test_dump_log_finds_no_errors_in_any_file(tmp_path: Path, kafka: KafkaLog) -> None:
    folder = tmp_path / "orders-0"
    log = write_sample_log(folder)
    RealDisk().replace(f"{folder}/{PARTITION_METADATA}", partition_metadata(bytes(range(16))))
    log.close(at())
    logs, rest = (
        sorted(folder.glob("*.log")),
        sorted(folder.glob("*.*ndex")) + sorted(folder.glob("*.snapshot")),
    )
    assert {path.suffix for path in rest} == {".index", ".timeindex", ".txnindex", ".snapshot"}
    output = kafka.ask("dump", *logs)
    assert (
        sum("isvalid: true" in line for line in output)
        == sum(line.startswith("baseOffset") for line in output)
        > 30
    )
    assert sum(line.startswith("|") for line in output) == log.log_end_offset
    assert any("endTxnMarker: ABORT coordinatorEpoch: 9" in line for line in output)
    output += kafka.ask("dump", *rest)
    wrong = ("mismatch", "Mismatches", "Non-consecutive", "out of order", "corrupt", "not valid", "Could not")
    assert not [line for line in output if any(word in line for word in wrong)]


def test_dump_log_reads_indexes_snapshots_and_aborted_transactions(tmp_path: Path, kafka: KafkaLog) -> None:
    folder = tmp_path / "orders-0"
    log = write_sample_log(folder)
    log.close(at())
    for segment in log.segments:
        name = folder / f"{segment.base_offset:020d}"
        output = kafka.ask("dump", f"{name}.index")
        assert [line for line in output if line.startswith("offset")] == [
            f"offset: {offset} position: {position}" for offset, position in segment.index.entries
        ]
        output = kafka.ask("dump", f"{name}.timeindex")
        assert [line for line in output if line.startswith("timestamp")] == [
            f"timestamp: {entry.timestamp} offset: {entry.offset}"
            for entry in (segment.time_index[slot] for slot in range(len(segment.time_index)))
        ]
    (aborted,) = folder.glob("*.txnindex")
    assert [line for line in kafka.ask("dump", aborted) if "producerId" in line] == [
        f"version: 0 producerId: {a.producer_id} firstOffset: {a.first_offset} lastOffset: {a.last_offset} "
        f"lastStableOffset: {a.last_stable_offset}"
        for a in log.segments.aborted_transactions(0, log.log_end_offset)
    ]
    output = kafka.ask("dump", folder / f"{log.log_end_offset:020d}.snapshot")
    assert sorted(line.split()[1] for line in output if line.startswith("producerId")) == [
        "41",
        "51",
        "52",
        "53",
    ]
