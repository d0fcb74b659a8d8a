"""Fetch requests: offsets, sizes, epochs and sessions."""

from typing import Any

from ottla.protocol.records.compression import Codec
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest
from tests.system.differential.batches import batch, sequenced
from tests.system.differential.recorder import Recorder
from tests.system.differential.sections.requests import append, fetch_partition, fetch_request


def fetch(recorder: Recorder) -> None:
    recorder.create("f", 3)
    append(
        recorder, "f", batch("a", "b"), batch("c" * 30, compression=Codec.GZIP), sequenced(0, "d", producer=5)
    )
    append(recorder, "f", batch("z"), partition=1)
    for version in range(4, 19):
        v = f"v{version}"

        def record(label: str, *partitions: FetchPartition, topic: str = "f", **more: Any) -> None:
            request = fetch_request(recorder, version, {topic: partitions}, **more)
            recorder.record(f"{v} {label}", "fetch", version, request)

        record("all", fetch_partition(0), fetch_partition(0, partition=1), fetch_partition(0, partition=2))
        record("committed", fetch_partition(0), isolation_level=1)
        record("from inside a batch", fetch_partition(1))
        record("from the end", fetch_partition(4))
        record("beyond the end", fetch_partition(5), fetch_partition(0, partition=1))
        record("below the start", fetch_partition(-1), fetch_partition(-5, partition=1))
        record("no partition", fetch_partition(0, partition=9))
        record("no topic", fetch_partition(0), topic="absent")
        record(
            "at most a byte per partition",
            fetch_partition(0, max_bytes=1),
            fetch_partition(0, partition=1, max_bytes=1),
        )
        record("at most a byte", fetch_partition(0), fetch_partition(0, partition=1), max_bytes=1)
        record("one and a half batches", fetch_partition(0, max_bytes=100), fetch_partition(0, partition=1))
        record("min_bytes above the size of the log", fetch_partition(0), min_bytes=100_000)
        record("the same twice", fetch_partition(0), fetch_partition(2))
        if version >= 9:
            record("an older epoch", fetch_partition(0, current_leader_epoch=-2))
            record("this epoch", fetch_partition(3, current_leader_epoch=0))
            record("a newer epoch", fetch_partition(0, current_leader_epoch=5))
        if version >= 12:
            record("diverging", fetch_partition(3, last_fetched_epoch=7, current_leader_epoch=0))
            record(
                "with the right last epoch", fetch_partition(3, last_fetched_epoch=0, current_leader_epoch=0)
            )
            record(
                "beyond the end, with the right last epoch",
                fetch_partition(9, last_fetched_epoch=0, current_leader_epoch=0),
            )
    nothing = FetchRequest(replica_id=-1, max_wait_ms=0, session_epoch=-1, max_bytes=1_000)
    recorder.record("nothing", "fetch", 12, nothing)


def fetch_zstd(recorder: Recorder) -> None:
    """Fetch zstd batches. Clients support them from version 10."""
    recorder.create("fz")
    recorder.create("fz.configured", configs={"compression.type": "zstd"})
    append(recorder, "fz", batch("a" * 50, compression=Codec.ZSTD))
    for version in (4, 9, 10, 13):
        for topic in ("fz", "fz.configured"):
            request = fetch_request(recorder, version, {topic: [fetch_partition(0)]}, min_bytes=0)
            recorder.record(f"v{version} of {topic}", "fetch", version, request)


def fetch_limits(recorder: Recorder) -> None:
    """Fetch with minimum and maximum sizes and timeouts."""
    recorder.create("fl", 2)
    append(recorder, "fl", batch("a"), batch("b"), batch("c"))
    append(recorder, "fl", batch("z"), partition=1)
    for size in (-1, 0, 1, 68, 69, 70, 138, 2**31 - 1):
        both = [fetch_partition(0), fetch_partition(0, partition=1)]
        whole = fetch_request(recorder, 12, {"fl": both}, max_bytes=size)
        recorder.record(f"{size} bytes in all", "fetch", 12, whole)
        each = fetch_request(
            recorder, 12, {"fl": [fetch_partition(0, max_bytes=size), fetch_partition(0, partition=1)]}
        )
        recorder.record(f"{size} bytes of one", "fetch", 12, each)
    for wait, least in ((-1, 1_000), (50, 1_000), (50, -1), (0, 2**31 - 1), (60_000, 1)):
        request = fetch_request(recorder, 12, {"fl": [fetch_partition(2)]}, min_bytes=least)
        request.max_wait_ms = wait
        recorder.record(f"{least} bytes within {wait} ms", "fetch", 12, request)
    waiting = fetch_request(
        recorder, 12, {"fl": [fetch_partition(3)], "absent": [fetch_partition(0)]}, min_bytes=1
    )
    waiting.max_wait_ms = 100
    recorder.record("no new records, and an unknown topic", "fetch", 12, waiting)


def fetch_as_a_broker(recorder: Recorder) -> None:
    recorder.create("fb")
    append(recorder, "fb", batch("a"))
    for version in (4, 11, 14):
        request = fetch_request(recorder, version, {"fb": [fetch_partition(0)]})
        request.replica_id = 2
        recorder.record(f"v{version} as another broker", "fetch", version, request)


def sessions(recorder: Recorder) -> None:
    recorder.mask("session_id")
    for version in (7, 12, 13, 18):
        _session(recorder, version, f"v{version}")


def _session(recorder: Recorder, version: int, v: str) -> None:
    topic, other = f"s{version}", f"s{version}other"
    recorder.create(topic, 3)
    recorder.create(other)
    append(recorder, topic, batch("a"))

    def record(label: str, session: tuple[int, int], topics: dict[str, Any], **more: Any) -> int:
        request = fetch_request(recorder, version, topics, session=session, **more)
        response = recorder.record(f"{v} {label}", "fetch", version, request)
        return int(response.session_id) if response else 0

    everything = {
        topic: [fetch_partition(0), fetch_partition(0, partition=1), fetch_partition(0, partition=2)]
    }
    opened = record("opened", (0, 0), everything)
    record("unread records are sent again", (opened, 1), {})
    record("from the next offset", (opened, 2), {topic: [fetch_partition(1)]})
    record("no new records", (opened, 3), {})
    append(recorder, topic, batch("news"), partition=2)
    record("new records", (opened, 4), {})
    record("without one partition", (opened, 5), {}, forgotten={topic: [2]})
    append(recorder, topic, batch("unheard"), partition=2)
    record("no records of the removed partition", (opened, 6), {})
    record("with another partition", (opened, 7), {other: [fetch_partition(0)]})
    record("with an unknown partition", (opened, 8), {topic: [fetch_partition(0, partition=9)]})
    record("errors are sent again", (opened, 9), {})
    record("without the unknown partition", (opened, 10), {}, forgotten={topic: [9]})
    record("an offset beyond the end", (opened, 11), {topic: [fetch_partition(99)]})
    record("a wrong epoch", (opened, 20), {})
    record("after a wrong epoch", (opened, 12), {})
    record("an unknown session", (opened + 1, 1), {})
    record("closed", (opened, -1), {topic: [fetch_partition(0)]})
    record("after the close", (opened, 13), {})
    record("with an unknown topic", (0, 0), {"absent": [fetch_partition(0)], topic: [fetch_partition(0)]})
    record("without partitions", (0, 0), {})
    _other_naming(recorder, version, v, topic)


def _other_naming(recorder: Recorder, version: int, v: str, topic: str) -> None:
    """Continue a session that uses topic names with topic ids, or the reverse."""
    opened = recorder.send(
        "fetch", version, fetch_request(recorder, version, {topic: [fetch_partition(0)]}, session=(0, 0))
    )
    other = 12 if version >= 13 else 13
    request = fetch_request(recorder, other, {topic: [fetch_partition(0)]}, session=(opened.session_id, 1))
    recorder.record(f"{v} continued in v{other}", "fetch", other, request)
