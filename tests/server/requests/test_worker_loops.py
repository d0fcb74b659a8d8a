"""Runs the compiled modules' loops in worker threads, where `tests/support/worker_loops.py` checks them."""

import asyncio
from pathlib import Path

import pytest

from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import fetch_request, offset_commit_request, produce_request
from ottla.server.core.log.batches import incoming
from ottla.server.requests.request_limits import SMALL_ELEMENTS_MAX, LimitedReader
from tests.server.requests.node_in_process import a_node
from tests.server.requests.test_checked_records import produced
from tests.server.requests.test_long_work import with_headers
from tests.support.worker_loops import long_loops

pytestmark = pytest.mark.interpreted

_TOPICS = [(f"topic-{number}", bytes([number]) * 16) for number in range(1, 4)]
_PARTITIONS = range(SMALL_ELEMENTS_MAX // len(_TOPICS) + 1)


def a_large_request(api: str, version: int) -> Message:
    """Return a request that a worker must decode, and in which every array has several elements."""
    if api == "produce":
        data = [produce_request.PartitionProduceData(index=index) for index in _PARTITIONS]
        topics = [
            produce_request.TopicProduceData(name=name, topic_id=topic_id, partition_data=data)
            for name, topic_id in _TOPICS
        ]
        return produce_request.ProduceRequest(acks=1, topic_data=topics)

    if api == "offset_commit":
        offsets = [
            offset_commit_request.OffsetCommitRequestPartition(partition_index=index) for index in _PARTITIONS
        ]
        topics = [
            offset_commit_request.OffsetCommitRequestTopic(name=name, topic_id=topic_id, partitions=offsets)
            for name, topic_id in _TOPICS
        ]
        return offset_commit_request.OffsetCommitRequest(group_id="g", topics=topics)

    partitions = [fetch_request.FetchPartition(partition=index) for index in _PARTITIONS]
    request = fetch_request.FetchRequest(
        topics=[
            fetch_request.FetchTopic(topic=name, topic_id=topic_id, partitions=partitions)
            for name, topic_id in _TOPICS
        ]
    )
    if version >= 7:
        request.forgotten_topics_data = [
            fetch_request.ForgottenTopic(topic=name, topic_id=topic_id) for name, topic_id in _TOPICS
        ]
    return request


async def send_every_version(api: str) -> None:
    lowest, highest = REQUESTS[api].versions
    async with a_node() as node, node.connection() as client:
        for version in range(lowest, highest + 1):
            await client.ask(api, version, a_large_request(api, version))


async def send_a_long_batch() -> None:
    async with a_node() as node, node.connection() as client:
        await node.create_topic("t")
        (result,) = await produced(client, with_headers(50_000))
        assert not result.error_code


def found_loops() -> set[str]:
    found = set(long_loops)
    long_loops.clear()
    return found


@pytest.mark.parametrize("api", ["produce", "fetch", "offset_commit"])
def test_a_worker_never_holds_the_gil_for_a_whole_large_request(api: str) -> None:
    asyncio.run(send_every_version(api))
    assert found_loops() == set()


def test_a_worker_never_holds_the_gil_for_a_whole_batch() -> None:
    asyncio.run(send_a_long_batch())
    assert found_loops() == set()


@pytest.mark.parametrize(
    "line",
    ["if allowance.steps < 1: allowance.require(1)", "allowance.require(sum(1 for _ in range(3)) - 2)"],
)
def test_a_scan_that_never_calls_interpreted_code_is_caught(
    monkeypatch: pytest.MonkeyPatch, line: str
) -> None:
    source = Path(incoming.__file__).read_text(encoding="utf-8")
    planted = {}
    code = source.replace("allowance.require(1)", line)
    exec(compile(code, incoming.__file__, "exec"), planted)
    monkeypatch.setattr(incoming, "_check_records", planted["_check_records"])

    asyncio.run(send_a_long_batch())
    assert found_loops() == {"incoming._check_records"}


def test_a_reader_that_never_calls_interpreted_code_is_caught(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(LimitedReader, "unpack")
    asyncio.run(send_every_version("fetch"))
    assert "fetch_request.FetchTopic.read" in found_loops()
