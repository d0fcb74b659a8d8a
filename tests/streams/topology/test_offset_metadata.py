"""Tests that tasks commit their times and formats with their offsets, in the Kafka Streams format."""

from random import Random

import pytest

from ottla.streams import App, Topic
from ottla.streams.topology.offset_metadata import STREAM_TIME, OffsetMetadata, decode_metadata
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node


def test_times_and_formats_survive_a_round_trip() -> None:
    metadata = OffsetMetadata(
        {"counts": "KeyValueStore of text, integer"}, {}, {STREAM_TIME: 9, "counts": -1}, {"beds": -5}
    )
    assert decode_metadata([metadata.encode()[0]]) == metadata


def test_task_stream_time_is_the_maximum_across_its_partitions() -> None:
    assert decode_metadata(["AgAAAAAAAAAH", "AgAAAAAAAAAF"]).times == {STREAM_TIME: 7}


@pytest.mark.parametrize("text", ["", "reset by Ana", "größer", "AwAAAAAAAAAH", "AgAAAAAAAAAHAAAAAQAAAAk="])
def test_metadata_from_other_programs_is_ignored(text: str) -> None:
    assert decode_metadata([text]) == OffsetMetadata()


def test_formats_for_many_steps_fit_in_the_metadata() -> None:
    formats = {f"vital-signs-per-patient-{number}": "KeyValueStore of text, integer" for number in range(500)}
    metadata = OffsetMetadata(formats, {}, {STREAM_TIME: 9}, {"beds": -5})
    text, is_complete = metadata.encode()
    assert (decode_metadata([text]), is_complete) == (metadata, True)
    assert len(text) <= 4096


def test_formats_that_do_not_fit_are_logged_once(caplog: pytest.LogCaptureFixture) -> None:
    app, pulses = App("ward", bootstrap_servers=SERVERS), Topic("pulses", key=str, value=int)
    groups = app.stream(pulses).group_by_key()
    for number in range(30):
        groups.count(Random(number).randbytes(110).hex())

    async def check(node: SimulatedNode) -> None:
        await node.create(pulses.name)
        await node.start(app)
        for pulse in (72, 73):
            await node.send(pulses, ana=pulse)
            await node.settle()

    with_a_node(check)
    assert caplog.text.count("Task 0_0 has too many stores") == 1


def test_times_for_many_steps_fit_in_the_metadata() -> None:
    times = {
        f"vital-signs-per-patient-{number}{suffix}": 1_800_000_000_000 + number * 7_919
        for number in range(100)
        for suffix in ("", "/latest", "/delay")
    }
    metadata = OffsetMetadata({}, {}, {STREAM_TIME: 9, **times}, {"beds": -5})
    text, _ = metadata.encode()
    assert len(text) <= 4096
    assert decode_metadata([text]) == metadata
