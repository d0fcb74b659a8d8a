"""Tests for decoding a batch into the records that the application receives."""

from itertools import chain

import pytest

from ottla.client.core.consumer.decoding import decoded
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import CREATE_TIME, LOG_APPEND_TIME, read_header
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record, record_bytes


@pytest.mark.parametrize("timestamp_type", [CREATE_TIME, LOG_APPEND_TIME])
def test_a_record_inherits_no_fields_from_the_previous_record(timestamp_type: int) -> None:
    written = [
        Record(
            offset=at,
            timestamp=(100, 100, 105, 105, 100, 3, 2**62)[at % 7],
            key=None if at % 2 else b"k",
            value=None if at % 3 else bytes(at),
            headers=() if at % 5 else (("h", b"x"),),
        )
        for at in range(1_100)
    ]
    batch = build_batch(written, timestamp_type=timestamp_type, log_append_time=9)
    header = read_header(batch)
    found = chain(*decoded(record_bytes(batch, 0, header), header, TopicPartition("t", 0)))
    expected = written if timestamp_type == CREATE_TIME else [each._replace(timestamp=9) for each in written]
    assert [record[2:7] for record in found] == expected
