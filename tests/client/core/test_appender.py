"""Unusual but legal arguments are encoded like the usual ones, also by compiled code."""

from array import array
from collections import deque
from ctypes import c_uint8
from typing import Any

import pytest

from ottla.client.core.producer.appender import Appender
from ottla.client.core.producer.batch import Batch
from ottla.client.core.producer.partition_queue import PartitionQueue
from ottla.client.core.producer.partitioner import Partitioner
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.compression import Codec


class FalseBytes(bytes):
    def __bool__(self) -> bool:
        return False


def encoded(value: object, headers: Any = ()) -> bytearray:
    queue = PartitionQueue(TopicPartition("vitals", 0))
    partitioners = {"vitals": Partitioner([queue], 1_000, lambda queues: queues[0])}
    appender = Appender(partitioners, {}, lambda _: Batch(queue.partition, 0, 1_000))
    appender.bytes_left = 1_000
    batch = appender.append("vitals", value, None, headers, None, None)
    assert batch is not None
    batch.compress(Codec.NONE, None)
    return batch.encode(Codec.NONE)


@pytest.mark.parametrize("header", [["unit", b"bpm"], deque(["unit", b"bpm"]), ("unit", FalseBytes(b"bpm"))])
def test_a_header_can_be_any_sequence_of_name_and_bytes(header: object) -> None:
    assert encoded(b"72", [header]) == encoded(b"72", [("unit", b"bpm")])


@pytest.mark.parametrize("value", [bytearray(b"72"), memoryview(b"7-2")[::2], array("B", b"72")])
def test_a_serde_may_return_any_bytes_like_object(value: object) -> None:
    assert encoded(value) == encoded(b"72")


@pytest.mark.parametrize("value", ["72", 72, c_uint8(72), array("d", [72])])
def test_strings_and_numbers_are_not_accepted_as_bytes(value: object) -> None:
    with pytest.raises(TypeError, match="A serde must return bytes or None"):
        encoded(value)
