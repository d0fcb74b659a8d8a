"""Write `data/by-us`, unusual log files for kafka-dump-log: `python -m tests.cli.kafka.make_data`.

`data/by-kafka` is a copy of a data directory of Apache Kafka after a clean shutdown.
"""

from struct import Struct

from ottla.protocol.records.batch import LOG_APPEND_TIME, read_header, set_base_offset
from ottla.protocol.records.batch_builder import build_batch, empty_batch
from ottla.protocol.records.compression import Codec
from ottla.protocol.records.control import build_end_transaction
from ottla.protocol.records.records import Record
from ottla.protocol.wire.index import METADATA_RECORDS
from ottla.protocol.wire.metadata_records import encode_metadata_record
from ottla.server.core.log.producers.entry import BatchMetadata, ProducerEntry
from ottla.server.core.log.producers.snapshots import SnapshotContent
from tests.cli.kafka.transcript import DATA
from tests.server.core.metadata.histories import history

FOLDER = DATA / "by-us"
_TIME = 1_700_000_000_000
_ZERO = "00000000000000000000"
_ABORTED, _OFFSET, _TIMESTAMP = Struct(">hqqqq"), Struct(">II"), Struct(">qI")


def main() -> None:
    FOLDER.mkdir(parents=True, exist_ok=True)
    for name, content in files().items():
        (FOLDER / name).parent.mkdir(exist_ok=True)
        (FOLDER / name).write_bytes(content)


def files() -> dict[str, bytes]:
    log = _log()
    entry = ProducerEntry(7, 2, 5, _TIME, 3, (BatchMetadata(9, 12, 2, _TIME),))
    producers = SnapshotContent()
    producers.update({7: entry, 8: ProducerEntry(8, 0)})
    snapshot = bytes(producers.encode())
    return {
        f"odd/{_ZERO}.log": log,
        f"odd/{_ZERO}.index": _OFFSET.pack(2, 0) + _OFFSET.pack(5, 61),
        f"odd/{_ZERO}.timeindex": b"".join(
            _TIMESTAMP.pack(*pair) for pair in ((_TIME, 2), (_TIME - 5, 2), (_TIME + 9, 4))
        ),
        f"odd/{_ZERO}.txnindex": _ABORTED.pack(0, 7, 3, 5, 6) + _ABORTED.pack(0, 8, 7, 9, 10),
        f"odd/{13:020}.snapshot": snapshot,
        f"odd/{14:020}.snapshot": snapshot[:-1] + b"!",
        f"odd/{15:020}.snapshot": b"\x00\x09" + snapshot[2:],
        f"torn/{_ZERO}.log": log + log[:100],
        f"damaged/{_ZERO}.log": log[:70] + bytes([log[70] ^ 1]) + log[71:],
        f"tiny/{_ZERO}.log": log + bytes(8) + b"\x00\x00\x00\x05" + bytes(40),
        f"empty/{_ZERO}.log": b"",
        f"empty/{_ZERO}.index": b"",
        f"empty/{_ZERO}.timeindex": b"",
        f"used/{_ZERO}.log": log,
        f"used/{_ZERO}.index": _OFFSET.pack(2, 0) + bytes(80),
        f"__cluster_metadata-0/{_ZERO}.log": _metadata_log(),
    }


def _metadata_log() -> bytes:
    """Return a metadata log with all record types in one batch."""
    records = [
        Record(offset, _TIME, None, encode_metadata_record(record, METADATA_RECORDS[record.KEY].versions[1]))
        for offset, record in enumerate(history(4, 120))
    ]
    return bytes(build_batch(records, leader_epoch=4))


def _log() -> bytes:
    """Return a log with an aborted transaction, an offset gap, a compacted batch and LogAppendTime."""
    plain = build_batch([Record(index, _TIME + index, b"k", b"v%d" % index) for index in range(3)])
    aborted = build_batch(
        [Record(3, _TIME, None, b"lost", (("h", b"1"), ("i", None)))],
        base_offset=3,
        producer_id=7,
        producer_epoch=2,
        base_sequence=0,
        transactional=True,
    )
    marker = build_end_transaction(
        False, producer_id=7, producer_epoch=2, coordinator_epoch=4, timestamp=_TIME
    )
    set_base_offset(marker, 4)
    thinned = build_batch(
        [Record(8, _TIME, b"k", None), Record(10, _TIME, b"\xff\xfe", b"\xc3")],
        base_offset=7,
        last_offset=11,
        delete_horizon=_TIME + 1000,
        compression=Codec.LZ4,
    )
    late = build_batch(
        [Record(12, _TIME, b"k", b"v")],
        base_offset=12,
        leader_epoch=3,
        timestamp_type=LOG_APPEND_TIME,
        log_append_time=_TIME + 77,
    )
    emptied = empty_batch(read_header(aborted)._replace(base_offset=13))
    return bytes(plain + aborted + marker + thinned + late + emptied)


if __name__ == "__main__":
    main()
