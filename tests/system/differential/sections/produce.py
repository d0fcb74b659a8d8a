"""Produce requests with valid batches and all kinds of invalid ones."""

from collections.abc import Sequence

from ottla.protocol.records.batch import TRANSACTIONAL_FLAG
from ottla.protocol.records.compression import Codec
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from tests.system.differential.batches import OLD_FORMATS, batch, control, corrupt, patched, sequenced
from tests.system.differential.recorder import Recorder
from tests.system.differential.sections.requests import record_produce, topic_reference

YEAR_MS = 365 * 86_400_000
_CORNERS = (3, 7, 9, 13)
"""Versions that change the response."""


def produce(recorder: Recorder) -> None:
    recorder.create("p", 2)
    recorder.create("p.zstd")
    for version in range(3, 14):
        v = f"v{version}"
        record_produce(recorder, f"{v}", version, "p", {0: batch("a", "b"), 1: batch("c")})
        record_produce(recorder, f"{v} with acks=1", version, "p", {0: batch("a")}, acks=1)
        record_produce(recorder, f"{v} with acks=2", version, "p", {0: batch("a")}, acks=2)
        record_produce(
            recorder, f"{v} to no partition", version, "p", {9: batch("a"), -1: batch("a"), 0: batch("d")}
        )
        record_produce(recorder, f"{v} to no topic", version, "absent", {0: batch("a")})
        record_produce(recorder, f"{v} before zstd", version, "p.zstd", {0: batch("a" * 50)})
        record_produce(
            recorder, f"{v} of zstd", version, "p.zstd", {0: batch("a" * 50, compression=Codec.ZSTD)}
        )
        recorder.record(f"{v} of nothing", "produce", version, ProduceRequest(acks=-1, timeout_ms=100))
    for codec in (Codec.GZIP, Codec.SNAPPY, Codec.LZ4):
        record_produce(recorder, f"of {codec.name}", 9, "p", {0: batch("a" * 50, compression=codec)})
    record_produce(recorder, "the empty name", 9, "", {0: batch("a")})


def wrong_batches(recorder: Recorder) -> None:
    good = batch("a", "b")
    wrong = {
        "nothing": b"",
        "20 bytes": good[:20],
        "a truncated header": good[:40],
        "a truncated batch": good[:-1],
        "a batch and 3 more bytes": good + b"abc",
        "two batches": good + good,
        "magic 0": OLD_FORMATS[0],
        "magic 1": OLD_FORMATS[1],
        "magic 3": patched(good, magic=3),
        "a wrong checksum": corrupt(good),
        "a control batch": control(),
        "a batch above max.message.bytes": batch("x" * 1_000),
        "a base offset": patched(good, base_offset=5),
        "a leader epoch": patched(good, leader_epoch=7),
        "no records": patched(batch("a")[:61], length=49, record_count=0),
        "too many records": patched(good, record_count=3),
        "a negative record count": patched(good, record_count=-1),
        "a gap in the offsets": patched(good, last_offset_delta=5),
        "a negative offset delta": patched(good, last_offset_delta=-1),
        "codec 5": patched(good, attributes=5),
        "invalid gzip": patched(good, attributes=1),
        "log append time": patched(good, attributes=8),
        "a producer without sequence": patched(good, producer_id=7, producer_epoch=0),
        "a sequence without producer": patched(good, base_sequence=0),
        "a batch and 20 zeros": good + bytes(20),
    }
    recorder.create("wrong", len(wrong), configs={"max.message.bytes": "1000"})
    for version in _CORNERS:
        for index, (name, records) in enumerate(wrong.items()):
            record_produce(recorder, f"v{version} of {name}", version, "wrong", {index: records})


def timestamps(recorder: Recorder) -> None:
    recorder.create("timed", configs={"message.timestamp.before.max.ms": "1000"})
    recorder.create("future", configs={"message.timestamp.after.max.ms": "1000"})
    recorder.create("stamped", configs={"message.timestamp.type": "LogAppendTime"})
    for version in _CORNERS:
        v = f"v{version}"
        record_produce(recorder, f"{v} too old", version, "timed", {0: batch("a", "b")})
        record_produce(recorder, f"{v} too new", version, "future", {0: batch("a", ms=20 * YEAR_MS)})
        record_produce(recorder, f"{v} with LogAppendTime", version, "stamped", {0: batch("a")})
        record_produce(
            recorder,
            f"{v} without a timestamp",
            version,
            "timed",
            {0: patched(batch("a"), base_timestamp=-1)},
        )


def compacted(recorder: Recorder) -> None:
    recorder.create("compacted", configs={"cleanup.policy": "compact"})
    for version in range(3, 14):
        v = f"v{version}"
        record_produce(recorder, f"{v} with keys", version, "compacted", {0: batch("a", "b", key="k")})
        record_produce(recorder, f"{v} without keys", version, "compacted", {0: batch("a", "b")})
        record_produce(
            recorder,
            f"{v} compressed without keys",
            version,
            "compacted",
            {0: batch("a", "b", compression=Codec.GZIP)},
        )


def sequences(recorder: Recorder) -> None:
    recorder.create("seq", 2)
    for version in _CORNERS:
        v, producer = f"v{version}", 9_000 + version

        def send(label: str, sequence: int, *values: str, epoch: int = 0) -> None:
            records = sequenced(sequence, *values, producer=producer, epoch=epoch)
            record_produce(recorder, f"{v} {label}", version, "seq", {0: records})

        send("a first sequence above 0", 5, "a")
        send("the same batch", 5, "a")
        send("the next sequence", 6, "b", "c")
        send("a gap", 9, "d")
        send("an earlier batch", 5, "a")
        send("a part of an earlier batch", 6, "b")
        for sequence in range(8, 14):
            send(f"sequence {sequence}", sequence, "z")
        send("a batch that is no longer cached", 5, "a")
        send("a new epoch with a sequence above 0", 3, "a", epoch=2)
        send("a new epoch", 0, "a", epoch=2)
        send("an old epoch", 14, "a", epoch=1)
    record_produce(recorder, "the last sequence", 9, "seq", {1: sequenced(2**31 - 1, "a", "b", producer=77)})
    record_produce(recorder, "after the last sequence", 9, "seq", {1: sequenced(1, "a", producer=77)})


def internal_topics(recorder: Recorder) -> None:
    """Produce to an internal topic. FindCoordinator creates __consumer_offsets."""
    recorder.send("find_coordinator", 4, FindCoordinatorRequest(coordinator_keys=["g"]))
    recorder.wait_for_topic("__consumer_offsets", 3)
    for version in (3, 9, 13):
        record_produce(
            recorder, f"v{version} to an internal topic", version, "__consumer_offsets", {0: batch("a")}
        )


def acks_0(recorder: Recorder) -> None:
    """Produce with acks=0, which has no response. The broker closes the connection on an error."""
    recorder.create("silent")
    for version in _CORNERS:
        cases = {
            "a corrupt batch": (0, corrupt(batch("a"))),
            "to an unknown partition": (9, batch("a")),
            "a valid batch": (0, batch("a")),
        }
        for name, (partition, records) in cases.items():
            data = PartitionProduceData(index=partition, records=records)
            request = ProduceRequest(
                acks=0,
                timeout_ms=100,
                topic_data=[
                    TopicProduceData(**topic_reference(recorder, "silent", version), partition_data=[data])
                ],
            )
            recorder.record_unanswered(f"v{version} {name}", "produce", version, request)


def several_topics(recorder: Recorder) -> None:
    """Produce valid and invalid batches to several topics and partitions in one request."""
    recorder.create("ta", 2)
    recorder.create("tb", 2)
    for version in _CORNERS:

        def of(topic: str, data: Sequence[tuple[int, bytes]]) -> TopicProduceData:
            found = [PartitionProduceData(index=index, records=records) for index, records in data]
            return TopicProduceData(**topic_reference(recorder, topic, version), partition_data=found)

        good, bad = batch("a"), corrupt(batch("b"))
        mixed = [of("ta", [(0, good), (1, bad)]), of("tb", [(1, good), (7, good)]), of("absent", [(0, good)])]
        for acks in (-1, 1, 5):
            request = ProduceRequest(acks=acks, timeout_ms=1_000, topic_data=mixed)
            recorder.record(f"v{version} mixed with acks={acks}", "produce", version, request)


def transactional(recorder: Recorder) -> None:
    recorder.create("tx")
    records = sequenced(0, "a", producer=1, transactional=True)
    without_id = patched(sequenced(0, "a", producer=2), attributes=TRANSACTIONAL_FLAG)
    for version in (3, 12, 13):
        v = f"v{version}"
        record_produce(recorder, f"{v} in a transaction", version, "tx", {0: records}, transactional_id="t")
        record_produce(recorder, f"{v} in a transaction, without an id", version, "tx", {0: without_id})
        record_produce(
            recorder,
            f"{v} outside of a transaction, with an id",
            version,
            "tx",
            {0: batch("plain")},
            transactional_id="t",
        )
