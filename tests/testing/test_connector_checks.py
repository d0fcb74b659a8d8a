"""Tests that the connector checks detect planted bugs."""

import asyncio
from collections.abc import Mapping, Sequence
from typing import Any

import pytest

from ottla.client import TopicPartition
from ottla.connect import ConnectError, DataError, Sink, SinkRecord, Source, SourceRecord
from ottla.testing import SinkDriver, SourceDriver, check_sink, check_source

QUEUE: list[Any] = []
TARGET: list[Any] = []


class Counter(Source):
    can_resume_exactly = True
    error: int = 0

    async def open(self) -> None:
        self._next = (self.task.offset({}) or {"next": 0})["next"]

    def poll(self) -> list[SourceRecord]:
        self._next += 1
        offset = {"next": self._next + self.error}
        return [SourceRecord(topic="t", value=self._next, source_partition={}, source_offset=offset)]


class Pages(Source):
    """Gives every record in a page the cursor of the next page."""

    def poll(self) -> list[SourceRecord]:
        start = (self.task.offset({}) or {"next": 0})["next"]
        return [
            SourceRecord(topic="t", value=number, source_partition={}, source_offset={"next": start + 5})
            for number in range(start, start + 5)
        ]


class Subscriber(Source):
    acknowledges_early: bool = False

    async def run(self) -> None:
        for value in list(QUEUE):
            if self.acknowledges_early:
                QUEUE.pop(0)
            await self.task.send(SourceRecord(topic="t", value=value))
            if not self.acknowledges_early:
                QUEUE.pop(0)


class Buffering(Sink):
    flushes: bool = True

    def open(self) -> None:
        self._buffer: list[Any] = []

    def write(self, records: Sequence[SinkRecord]) -> None:
        if any(record.value == "wrong" for record in records):
            raise DataError("It is wrong.")
        self._buffer += [record.value for record in records]

    def flush(self) -> None:
        while self.flushes and self._buffer:
            TARGET.append(self._buffer.pop(0))


class Forgetful(Buffering):
    def stored_offsets(self, partitions: Sequence[TopicPartition]) -> Mapping[TopicPartition, int]:
        return dict.fromkeys(partitions, 0)


def filled(**config: object) -> dict[str, object]:
    QUEUE[:], TARGET[:] = [1, 2, 3], []
    return {key.replace("_", "."): value for key, value in config.items()}


@pytest.mark.parametrize("source", [Counter, Subscriber])
def test_a_correct_source_passes(source: type[Source]) -> None:
    check_source(source, filled, [1, 2, 3])


@pytest.mark.parametrize(
    ("error", "text"), [(1, "so it lost 2"), (-1, "although it sets can_resume_exactly")]
)
def test_an_off_by_one_offset_is_detected(error: int, text: str) -> None:
    with pytest.raises(AssertionError, match=text):
        check_source(Counter, lambda: filled(error=error), [1, 2, 3])


def test_acknowledging_before_the_record_is_durable_is_detected() -> None:
    with pytest.raises(AssertionError, match="so it lost 1"):
        check_source(Subscriber, lambda: filled(acknowledges_early=True), [1, 2, 3])


def test_a_source_that_does_not_stop_is_detected() -> None:
    released = asyncio.Event()

    class Stubborn(Subscriber):
        async def close(self) -> None:
            await released.wait()

    source = SourceDriver(Stubborn, {}, timeout_ms=60_000)
    source._timeout_s = 0.5  # only the stop should time out
    with pytest.raises(TimeoutError, match=r"did not stop within 0\.5 s(.|\n)*Stubborn\.close"):
        source.close()


class Positioned(Source):
    def poll(self) -> list[SourceRecord]:
        return [SourceRecord(topic="t", value=1, source_partition={}, source_offset={"at": QUEUE[0]})]


def test_a_driver_rejects_the_same_offsets_as_a_worker() -> None:
    QUEUE[:] = [[1]]
    with SourceDriver(Positioned, {}) as source, pytest.raises(ConnectError, match="field at has type list"):
        source.read(1)


def test_an_offset_can_contain_a_non_utf_8_file_name() -> None:
    QUEUE[:] = ["\udcff.csv"]
    with SourceDriver(Positioned, {}) as source:
        source.read(1)
        source.restart()
        assert source.offset({}) == {"at": "\udcff.csv"}


def test_a_correct_sink_passes() -> None:
    check_sink(Buffering, filled, ["a", "b"], lambda: TARGET)


def test_a_sink_that_does_not_flush_is_detected() -> None:
    with pytest.raises(AssertionError, match="'a' is not in the target after `flush`"):
        check_sink(Buffering, lambda: filled(flushes=False), ["a", "b"], lambda: TARGET)


def test_incorrect_stored_offsets_are_detected() -> None:
    with pytest.raises(AssertionError, match="although the sink overrides `stored_offsets`"):
        check_sink(Forgetful, filled, ["a", "b"], lambda: TARGET)


def test_failed_records_are_skipped_if_they_are_tolerated() -> None:
    with SinkDriver(Buffering, filled(errors_tolerance="all")) as sink:
        sink.write("a", b"no JSON", "wrong", "b")
        sink.commit()
    assert (TARGET, sink.failed_offsets) == (["a", "b"], [1, 2])


class SavingAtClose(Buffering):
    """Writes at once, but stores its offset only when it is closed."""

    def write(self, records: Sequence[SinkRecord]) -> None:
        TARGET.extend(each.value for each in records)

    def close(self) -> None:
        TARGET.append(f"offset {len({'a', 'b'} & {*TARGET})}")

    def stored_offsets(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        offsets = [int(each.split()[1]) for each in TARGET if " " in each]
        return dict.fromkeys(partitions, max(offsets, default=0))


def test_a_sink_that_saves_only_on_close_is_detected() -> None:
    def target() -> list[str]:
        return [each for each in TARGET if " " not in each]

    check_sink(SavingAtClose, filled, ["a", "b"], target, kill=False)
    with pytest.raises(AssertionError, match="although the sink overrides `stored_offsets`"):
        check_sink(SavingAtClose, filled, ["a", "b"], target)


@pytest.mark.parametrize("field", [float("nan"), "x" * 2**20], ids=["nan", "long"])
def test_an_offset_that_cannot_be_stored_is_rejected_when_its_record_is_read(field: Any) -> None:
    class Odd(Source):
        def poll(self) -> list[SourceRecord]:
            return [SourceRecord(topic="t", value=1, source_partition={}, source_offset={"at": field})]

    with SourceDriver(Odd, {}) as source, pytest.raises(ConnectError, match="offset"):
        source.read(1)


@pytest.mark.parametrize(("count", "following"), [(2, 0), (5, 5)])
def test_the_driver_stores_a_shared_offset_only_with_its_last_record(count: int, following: int) -> None:
    with SourceDriver(Pages, {}) as source:
        source.read(count)
        source.restart()
        assert source.read(1)[0].value == following
