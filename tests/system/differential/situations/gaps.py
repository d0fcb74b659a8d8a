"""Share groups that read logs with offset gaps."""

from collections.abc import Collection, Iterator, Sequence
from itertools import count
from pathlib import Path
from typing import Any

from ottla.protocol.records.batch import batches, read_header
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record, find_spans, record_bytes
from ottla.protocol.records.work import WorkBudget
from ottla.protocol.uuid import format_uuid
from ottla.protocol.wire.messages import initialize_share_group_state_request as initialize
from ottla.protocol.wire.messages import share_acknowledge_request as acknowledge
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.share_fetch_request import FetchPartition, FetchTopic, ShareFetchRequest
from tests.support.waiting import wait_until
from tests.system.differential.batches import START_MS, batch, control, patched
from tests.system.differential.recorder import Recorder
from tests.system.differential.recording import Node

_BILLION = 1_000_000_000
_GAP, _ACCEPT = 0, 1
_SHARE = 2
_FETCHES_MAX = 30
"""A reader that needs more fetches than this walks through a gap."""
MODES = {"batches": 0, "strict": 1}


def _at(offset: int, records: int = 1, **changes: int) -> bytes:
    return patched(batch(*["value"] * records), base_offset=offset, leader_epoch=0, **changes)


def _sparse(*offsets: int) -> bytes:
    """Return one batch with records at these offsets."""
    records = [Record(offset, START_MS, None, b"value") for offset in offsets]
    return patched(bytes(build_batch(records)), leader_epoch=0)


def _marker(offset: int) -> bytes:
    return patched(control(), base_offset=offset, leader_epoch=0)


def _emptied(offset: int, last_offset_delta: int) -> bytes:
    """Return a batch whose records were all removed by compaction."""
    header = _at(offset)[:61]
    return patched(header, length=49, record_count=0, last_offset_delta=last_offset_delta)


BETWEEN_BATCHES: dict[str, list[list[bytes]]] = {
    "start": [[_at(_BILLION, 2)]],
    "middle": [[_at(0, 3), _at(_BILLION + 4, 2)]],
    "after.marker": [[_at(0, 3), _marker(3), _at(_BILLION + 4, 2)]],
    "between.segments": [[_at(0, 3)], [_at(_BILLION + 4, 2)]],
    "beyond.int32": [[_at(0, 3)], [_at(5 * _BILLION, 2)], [_at(2**40, 2)]],
    "small": [[_at(offset, 2) for offset in (0, 3, 10, 400, 700, 2_500, 9_000)]],
    "markers": [[_at(0), _marker(1), _marker(_BILLION), _marker(_BILLION + 9), _at(2 * _BILLION)]],
}
"""The batches of each segment, by topic."""
LOGS = BETWEEN_BATCHES | {
    "emptied.batch": [[_at(0, 3), _emptied(3, _BILLION), _at(_BILLION + 4, 2)]],
    "emptied.end": [[_at(0, 3), _emptied(_BILLION, 9)]],
    "within.batch": [[_sparse(0, 1, 2, _BILLION + 4, _BILLION + 5)]],
    "end.of.batch": [[_at(0, 3, last_offset_delta=_BILLION + 3), _at(_BILLION + 4, 2)]],
}
"""Also logs with gaps within batches. Apache Kafka stops responding at `emptied.batch`."""


def restart_with_logs(node: Node, log_directory: Path, topics: Collection[str]) -> None:
    """Create topics of `LOGS` on a running node, and write their segments while it is stopped."""
    recorder = Recorder(node.port)
    for topic in topics:
        recorder.create(topic)
    recorder.close()
    node.stop()
    for topic in topics:
        directory = log_directory / f"{topic}-0"
        for path in directory.glob("0*"):
            path.unlink()
        for number, segment in enumerate(LOGS[topic]):
            base_offset = read_header(segment[0]).base_offset if number else 0
            (directory / f"{base_offset:020}.log").write_bytes(b"".join(segment))
    node.start()


def offsets_of(topic: str) -> list[int]:
    return [offset for segment in LOGS[topic] for offset in offsets_in(b"".join(segment))]


def offsets_in(data: bytes) -> Iterator[int]:
    """Yield the offsets of the records that an application gets."""
    for at, header in batches(data):
        if not header.is_control:
            for span in find_spans(record_bytes(data, at, header, WorkBudget()), header.record_count):
                yield header.base_offset + span.offset_delta


class Member:
    """The only member of a share group that reads one topic from its start."""

    def __init__(self, recorder: Recorder, topic: str, group: str, mode: int = 0) -> None:
        self._recorder, self._group, self._mode = recorder, f"{topic}.{group}", mode
        recorder.wait_for_topic(topic)
        self._topic_id = recorder.topic_ids[topic]
        self._last = offsets_of(topic)[-1]
        self._epochs = count()

    def create_group(self) -> None:
        key = f"{self._group}:{format_uuid(self._topic_id)}:0"
        self._recorder.send(
            "find_coordinator", 6, FindCoordinatorRequest(key_type=_SHARE, coordinator_keys=[key])
        )
        topic = initialize.InitializeStateData(
            topic_id=self._topic_id, partitions=[initialize.PartitionData(state_epoch=1)]
        )
        request = initialize.InitializeShareGroupStateRequest(group_id=self._group, topics=[topic])
        wait_until(
            lambda: (
                not self._recorder.send("initialize_share_group_state", 0, request)
                .results[0]
                .partitions[0]
                .error_code
            )
        )

    def read(self, *, until: int | None = None, keeps: int = -1) -> list[int]:
        """Return the offsets of the records up to `until` or the last one. Accept all except `keeps`."""
        found: list[int] = []
        for _ in range(_FETCHES_MAX):
            for partition in self._fetch():
                in_batches = list(offsets_in(partition.records or b""))
                for acquired in partition.acquired_records:
                    offsets = range(acquired.first_offset, acquired.last_offset + 1)
                    records = [offset for offset in in_batches if offset in offsets]
                    self._acknowledge(offsets, records, keeps)
                    found += records
            if (self._last if until is None else until) in found:
                break
        return found

    def _fetch(self) -> list[Any]:
        request = ShareFetchRequest(
            group_id=self._group,
            member_id="m",
            share_session_epoch=next(self._epochs),
            max_wait_ms=300,
            min_bytes=1,
            max_records=500,
            batch_size=500,
            share_acquire_mode=self._mode,
            topics=[FetchTopic(topic_id=self._topic_id, partitions=[FetchPartition()])],
        )
        response = self._recorder.send("share_fetch", 2, request)
        assert not response.error_code, response
        return [partition for topic in response.responses for partition in topic.partitions]

    def _acknowledge(self, offsets: range, records: Sequence[int], keeps: int) -> None:
        ranges = []
        first = offsets.start
        for offset in records:
            ranges += [(first, offset - 1, _GAP), *([] if offset == keeps else [(offset, offset, _ACCEPT)])]
            first = offset + 1
        acknowledged = [
            acknowledge.AcknowledgementBatch(first_offset=low, last_offset=high, acknowledge_types=[kind])
            for low, high, kind in (*ranges, (first, offsets.stop - 1, _GAP))
            if low <= high
        ]
        partition = acknowledge.AcknowledgePartition(acknowledgement_batches=acknowledged)
        request = acknowledge.ShareAcknowledgeRequest(
            group_id=self._group,
            member_id="m",
            share_session_epoch=next(self._epochs),
            topics=[acknowledge.AcknowledgeTopic(topic_id=self._topic_id, partitions=[partition])],
        )
        response = self._recorder.send("share_acknowledge", 2, request)
        assert not response.error_code, response
        assert not any(each.error_code for topic in response.responses for each in topic.partitions), response
