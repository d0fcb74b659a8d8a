"""Tasks commit their times and formats with their offsets, in the format of Kafka Streams."""

import pytest

from ottla.streams.offset_metadata import STREAM_TIME, OffsetMetadata, decode_metadata


def test_times_and_formats_are_read_as_they_were_written() -> None:
    metadata = OffsetMetadata(
        {"counts": "KeyValueStore of text, integer"}, {}, {STREAM_TIME: 9, "counts": -1}, {"beds": -5}
    )
    assert decode_metadata([metadata.encode()]) == metadata


def test_the_stream_time_of_a_task_is_the_latest_one_of_its_partitions() -> None:
    assert decode_metadata(["AgAAAAAAAAAH", "AgAAAAAAAAAF"]).times == {STREAM_TIME: 7}


@pytest.mark.parametrize("text", ["", "reset by Ana", "größer", "AwAAAAAAAAAH", "AgAAAAAAAAAHAAAAAQAAAAk="])
def test_metadata_of_other_programs_is_ignored(text: str) -> None:
    assert decode_metadata([text]) == OffsetMetadata()


def test_formats_are_left_out_if_a_broker_would_refuse_the_metadata() -> None:
    metadata = OffsetMetadata({f"store-{number}": "x" * 50 for number in range(100)}, {}, {STREAM_TIME: 9})
    assert decode_metadata([metadata.encode()]) == OffsetMetadata({}, {}, {STREAM_TIME: 9})


def test_the_times_of_many_steps_fit_into_the_metadata() -> None:
    times = {
        f"vital-signs-per-patient-{number}{suffix}": 1_800_000_000_000 + number * 7_919
        for number in range(100)
        for suffix in ("", "/latest", "/delay")
    }
    metadata = OffsetMetadata({}, {}, {STREAM_TIME: 9, **times}, {"beds": -5})
    assert len(metadata.encode()) <= 4096
    assert decode_metadata([metadata.encode()]) == metadata
