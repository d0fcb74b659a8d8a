"""Tests for delivering fetched records to the application."""

import asyncio

import pytest

from ottla.client.consuming.record_reader import RecordReader
from ottla.client.consuming.record_stream import RecordStream
from ottla.client.core.consumer.fetcher import Fetcher
from ottla.client.core.consumer.settings import ConsumerSettings
from ottla.metrics.collector import Collector
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.fetch_response import FetchableTopicResponse, FetchResponse, PartitionData
from tests.client.core.clusters import a_view, topic_id

T0 = TopicPartition("t", 0)


def test_a_corrupt_batch_is_fetched_again() -> None:
    """Another replica may have a valid copy of it."""
    fetcher = Fetcher(ConsumerSettings(), a_view({"t": [1]}))
    fetcher.assign([T0])
    fetcher.seek(T0, 0)

    def respond(data: bytes) -> None:
        (fetch,) = fetcher.fetches(0)
        topic = FetchableTopicResponse(topic_id=topic_id("t"), partitions=[PartitionData(records=data)])
        stream.add(fetcher.handle_response(fetch, FetchResponse(responses=[topic]), 0))

    async def poll() -> list[bytes | None]:
        return [record.value for record in await reader.poll(1, timeout_s=0.01)]

    async def read() -> None:
        respond(first + second[:-1] + b"?")
        assert await poll() == [b"first"]
        with pytest.raises(ApiError, match="Record is corrupt"):
            await poll()
        assert await poll() == []
        respond(second)
        assert await poll() == [b"second"]

    stream = RecordStream(fetcher, lambda: None, Collector(float))
    reader = RecordReader[bytes, bytes](stream, {})
    stream.start()
    first, second = (
        bytes(build_batch([Record(at, 0, None, value, ())], base_offset=at))
        for at, value in enumerate((b"first", b"second"))
    )
    asyncio.run(read())
