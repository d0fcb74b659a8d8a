"""ListOffsets, OffsetForLeaderEpoch and DeleteRecords requests."""

from ottla.protocol.wire.messages.delete_records_request import (
    DeleteRecordsPartition,
    DeleteRecordsRequest,
    DeleteRecordsTopic,
)
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from ottla.protocol.wire.messages.offset_for_leader_epoch_request import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from tests.system.differential.batches import START_MS, batch
from tests.system.differential.recorder import Recorder
from tests.system.differential.sections.requests import append

_TIMES = [*range(-8, 2), START_MS, START_MS + 1, START_MS + 1_001, START_MS + 5_000]


def list_offsets(recorder: Recorder) -> None:
    recorder.create("l", 2)
    append(recorder, "l", batch("a", "b"), batch("c", ms=3_000), batch("d", "e", ms=1_000))
    for version in range(1, 12):
        v = f"v{version}"

        def record(
            label: str, *partitions: ListOffsetsPartition, topic: str = "l", isolation: int = 0
        ) -> None:
            request = ListOffsetsRequest(
                replica_id=-1,
                isolation_level=isolation if version >= 2 else 0,
                topics=[ListOffsetsTopic(name=topic, partitions=list(partitions))],
                timeout_ms=1_000 if version >= 10 else 0,
            )
            recorder.record(f"{v} {label}", "list_offsets", version, request)

        for timestamp in _TIMES:
            record(f"at {timestamp}", at(timestamp), at(timestamp, partition=1))
        for timestamp in (-1, -2, -3, START_MS + 1_001):
            record(f"committed at {timestamp}", at(timestamp), isolation=1)
        record("the same twice", at(-1), at(-2), at(-1, partition=1))
        record("no partition", at(-1, partition=9))
        record("no topic", at(-1), topic="absent")
        if version >= 4:
            record("this epoch", at(-1, epoch=0))
            record("a newer epoch", at(-1, epoch=5))
            record("an older epoch", at(-2, epoch=-2))
        recorder.record(f"{v} nothing", "list_offsets", version, ListOffsetsRequest(replica_id=-1))


def list_offsets_as_a_broker(recorder: Recorder) -> None:
    """List offsets as a broker (up to the log end offset) and as a debugging client, with a single broker."""
    recorder.create("lb")
    append(recorder, "lb", batch("a"))
    for replica_id in (-2, 1, 2):
        topics = [ListOffsetsTopic(name="lb", partitions=[at(-1)])]
        request = ListOffsetsRequest(replica_id=replica_id, topics=topics)
        recorder.record(f"v9 as {replica_id}", "list_offsets", 9, request)


def at(timestamp: int, *, partition: int = 0, epoch: int = -1) -> ListOffsetsPartition:
    return ListOffsetsPartition(partition_index=partition, current_leader_epoch=epoch, timestamp=timestamp)


def leader_epochs(recorder: Recorder) -> None:
    recorder.create("e", 2)
    append(recorder, "e", batch("a", "b"))
    for version in range(2, 5):
        for current in (-1, 0, 3):
            for epoch in (-1, 0, 1, 5):
                ask_epoch(recorder, f"v{version} {epoch} as of {current}", version, "e", current, epoch)
        ask_epoch(recorder, f"v{version} of no topic", version, "absent", -1, 0)
        ask_epoch(recorder, f"v{version} of no partition", version, "e", -1, 0, partition=7)


def ask_epoch(
    recorder: Recorder, label: str, version: int, topic: str, current: int, epoch: int, *, partition: int = 0
) -> None:
    asked = [
        OffsetForLeaderPartition(partition=index, current_leader_epoch=current, leader_epoch=epoch)
        for index in ([0, 1] if partition == 0 else [partition])
    ]
    request = OffsetForLeaderEpochRequest(topics=[OffsetForLeaderTopic(topic=topic, partitions=asked)])
    if version >= 3:
        request.replica_id = -1
    recorder.record(label, "offset_for_leader_epoch", version, request)


def delete_records(recorder: Recorder) -> None:
    recorder.create("compact", configs={"cleanup.policy": "compact"})
    for version in range(3):
        v, topic = f"v{version}", f"d{version}"
        recorder.create(topic, 2)
        append(recorder, topic, batch("a", "b", "c"), batch("d"))

        def record(label: str, offsets: dict[int, int], *, topic: str = topic) -> None:
            partitions = [DeleteRecordsPartition(partition_index=i, offset=o) for i, o in offsets.items()]
            request = DeleteRecordsRequest(
                topics=[DeleteRecordsTopic(name=topic, partitions=partitions)], timeout_ms=5_000
            )
            recorder.record(f"{v} {label}", "delete_records", version, request)

        record("up to inside a batch", {0: 1})
        record("up to the log start offset", {0: 1})
        record("before the log start offset", {0: 0})
        record("beyond the end", {0: 5, 1: 1})
        record("below zero", {0: -2, 9: 0})
        record("of a compacted topic", {0: 0}, topic="compact")
        record("of no topic", {0: 0}, topic="absent")
        record("all", {0: -1, 1: -1})
        _after_deleting(recorder, v, topic)


def _after_deleting(recorder: Recorder, v: str, topic: str) -> None:
    for timestamp in (-2, -1, -3, START_MS):
        topics = [ListOffsetsTopic(name=topic, partitions=[at(timestamp)])]
        recorder.record(
            f"{v} offsets at {timestamp} after that",
            "list_offsets",
            7,
            ListOffsetsRequest(replica_id=-1, topics=topics),
        )
