"""Tests that Apache Kafka and Ottla keep the same batches and records when they compact the same log."""

import shutil
from pathlib import Path
from random import Random
from typing import Any

import pytest

from ottla.protocol.records.batch import batches
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.compression import Codec
from ottla.protocol.records.records import Record
from ottla.server.core.log.compaction.cleanable import cleanable
from ottla.server.core.log.compaction.cleaner import clean
from ottla.server.core.log.compaction.offset_map import OffsetMap
from ottla.server.core.log.partition_log import PartitionLog
from tests.server.core.log.a_log import START_MS, at, put, put_marker, read_all, run
from tests.system.interchange.log.kafka_log import KafkaLog, describe, load_log, read
from tests.system.interchange.log.sample_log import write_sample_log

pytestmark = pytest.mark.needs("kafka")
HOUR_MS = 3_600_000
OURS: dict[str, Any] = {
    "segment_bytes": 3_000,
    "index_interval_bytes": 400,
    "cleanup_policy": frozenset({"compact"}),
    "delete_retention_ms": HOUR_MS,
}
THEIRS: dict[str, Any] = {
    "internal_segment_bytes": 3_000,
    "index_interval_bytes": 400,
    "cleanup_policy": "compact",
    "delete_retention_ms": HOUR_MS,
}


def compact_both(folder: Path, kafka: KafkaLog, since: int, ms: int) -> tuple[PartitionLog, int]:
    """Compact the log in `folder` with Ottla and a copy with Kafka, and compare both. Returns Ottla's log."""
    theirs = folder.parent.parent / f"theirs-{since}-{ms}" / folder.name
    shutil.copytree(folder, theirs)
    kafka.ask("now", ms)
    kafka.open(theirs, clean=True, **THEIRS)
    (response,) = kafka.ask("compact", since)
    log = load_log(folder, clean=True, ms=ms, **OURS)
    found = cleanable(log, since, log.log_end_offset, at(ms))
    result, _ = run(clean(found, OffsetMap(), at(ms)))
    assert response == f"cleaned {result.end_offset}"
    only_ours = _batches_kept_for_retries(log, result.end_offset)
    assert [line for line in read(log) if not line.startswith(only_ours)] == kafka.ask("read")
    assert _without_segments(describe(log)) == _without_segments(kafka.ask("describe"))
    return log, result.end_offset


def _batches_kept_for_retries(log: PartitionLog, cleaned_end: int) -> tuple[str, ...]:
    """Return how the lines of the empty batches before each idempotent producer's last one begin."""
    earlier = {batch.last_offset for producer in log.producers() for batch in producer.batches[:-1]}
    earlier.discard(cleaned_end - 1)  # Kafka keeps the round's final batch too
    return tuple(
        f"batch {header.base_offset} "
        for _, header in batches(read_all(log))
        if header.last_offset in earlier and not header.record_count and not header.is_transactional
    )


def _without_segments(lines: list[str]) -> list[str]:
    return [line for line in lines if not line.startswith("segments")]


def test_compaction_matches_kafka_for_all_kinds_of_batches(tmp_path: Path, kafka: KafkaLog) -> None:
    folder = tmp_path / "ours" / "orders-0"
    log = write_sample_log(folder)
    log.roll(at(300))
    put(log, build_batch([Record(0, START_MS, b"active", b"x")]), epoch=10)
    log.close(at(300))
    log, _ = compact_both(folder, kafka, 0, 1_000)
    log.close(at(1_000))
    # Records after the open transaction are not compacted. All delete horizons have passed.
    compact_both(folder, kafka, 0, 1_000 + 2 * HOUR_MS)


def test_kafka_finds_offsets_by_time_after_an_empty_segment_written_by_ottla(
    tmp_path: Path, kafka: KafkaLog
) -> None:
    """Apache Kafka uses the modification time of an empty segment as its latest timestamp."""
    folder = tmp_path / "orders-0"
    folder.mkdir()
    log = load_log(folder, clean=True, **OURS)
    for number in range(6):
        put(log, build_batch([Record(0, START_MS + number, b"key", b"x" * 1_800)]), at(number))
    run(clean(cleanable(log, 0, log.log_end_offset, at(9)), OffsetMap(), at(9)))
    assert [segment.size > 0 for segment in log.segments] == [False, False, False, False, True, True]
    log.close(at(9))
    kafka.open(folder, clean=True, **THEIRS)
    assert kafka.ask("time", START_MS) == [f"{START_MS + 4} 4 0"]


@pytest.mark.parametrize("seed", range(4))
def test_compaction_matches_kafka_for_random_logs(tmp_path: Path, kafka: KafkaLog, seed: int) -> None:
    """Write random records, tombstones and transactions, and compact before and after the delete horizons."""
    random = Random(seed)
    folder = tmp_path / "ours" / "orders-0"
    folder.mkdir(parents=True)
    log, cleaned, ms = load_log(folder, clean=True, **OURS), 0, 0
    sequences = dict.fromkeys(range(1, 4), 0)
    for _ in range(3):
        for _ in range(40):
            ms += 5
            _write(log, random, sequences, ms)
        log.roll(at(ms))
        put(log, build_batch([Record(0, START_MS + ms, b"active", b"x")]), at(ms))
        log.close(at(ms))
        ms += random.choice([10, HOUR_MS, 2 * HOUR_MS])
        log, cleaned = compact_both(folder, kafka, cleaned, ms)


def _write(log: PartitionLog, random: Random, sequences: dict[int, int], ms: int) -> None:
    producer = random.choice([0, 1, 2, 3])
    content = [
        Record(i, START_MS + ms, b"key%d" % random.randrange(8), random.choice([None, b"value%d" % ms]))
        for i in range(random.randrange(1, 4))
    ]
    more: dict[str, Any] = {"compression": random.choice(list(Codec))}
    if producer:
        more |= {"producer_id": producer, "producer_epoch": 0, "base_sequence": sequences[producer]}
        more["transactional"] = producer != 1
        sequences[producer] += len(content)
    put(log, build_batch(content, **more), at(ms))
    if producer > 1:
        put_marker(log, producer=producer, committed=random.random() < 0.6, now=at(ms))


@pytest.mark.parametrize("rewrite", [("compact", 0), ("truncate", 70)], ids=["compaction", "truncation"])
def test_kafkas_rewrites_only_invalidate_the_checksums_of_transaction_indexes(
    tmp_path: Path, kafka: KafkaLog, rewrite: tuple[str, int]
) -> None:
    write_sample_log(folder := tmp_path / "orders-0").close(at())
    assert list(folder.glob("*.txncrc"))
    kafka.ask("now", 0)
    kafka.open(folder, clean=True, **THEIRS)
    kafka.ask(*rewrite)
    expected = kafka.ask("read")
    kafka.ask("close")
    indexes = {path: path.read_bytes() for path in folder.glob("*.txnindex")}

    assert read(load_log(folder, clean=True, **OURS)) == expected
    assert {path: path.read_bytes() for path in folder.glob("*.txnindex")} == indexes
    assert {path.stem for path in folder.glob("*.txncrc")} >= {path.stem for path in indexes}
