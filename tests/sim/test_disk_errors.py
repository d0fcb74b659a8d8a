"""Tests that a disk error takes its log directory offline, and that the request doesn't report success."""

import asyncio
import errno

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.write_txn_markers_request import (
    WritableTxnMarker,
    WritableTxnMarkerTopic,
    WriteTxnMarkersRequest,
)
from ottla.server.runtime.loop.disk_steps import complete
from ottla.sim.checkers.whole_node import broker_of
from ottla.sim.mount import MountedFile
from tests.server.core.log.a_log import a_batch, read_all
from tests.sim.one_node import OneNode, fetch_request, on_one_node, produce_request
from tests.sim.small_cluster import ORDERS, replica_at

pytestmark = pytest.mark.integration

_TWO_DIRECTORIES = {"log.dirs": "/one,/two", "metadata.log.dir": "/meta"}
_COLD_AFTER_S = 11


def break_disk(node: OneNode, operation: str) -> None:
    """Make an operation fail for the files of `ORDERS`."""
    node.machine.disk.failing = {operation: errno.EIO}
    node.machine.disk.failing_below = replica_at(node.machine).log.directory


def offline(node: OneNode) -> list[str]:
    return [each.path for each in broker_of(node.machine.running).directories.all() if each.offline]


def test_no_request_in_a_combined_write_is_acknowledged_if_the_write_fails() -> None:
    async def check(node: OneNode) -> None:
        await node.produce(produce_request())
        break_disk(node, "write")
        results = await node.produce(*(produce_request() for _ in range(4)))
        assert results == [(ErrorCode.KAFKA_STORAGE_ERROR, -1)] * 4
        assert offline(node) == ["/one"]

    on_one_node(check, _TWO_DIRECTORIES)


def test_a_marker_that_cannot_be_written_gets_a_storage_error() -> None:
    async def check(node: OneNode) -> None:
        break_disk(node, "write")
        topic = WritableTxnMarkerTopic(name=ORDERS.topic, partition_indexes=[0])
        request = WriteTxnMarkersRequest(markers=[WritableTxnMarker(producer_id=7, topics=[topic])])
        (marker,) = (await node.client.ask("write_txn_markers", 1, request)).markers
        assert marker.topics[0].partitions[0].error_code == ErrorCode.KAFKA_STORAGE_ERROR
        assert offline(node) == ["/one"]

    on_one_node(check, _TWO_DIRECTORIES)


def test_a_fetch_that_waits_for_the_disk_gets_a_storage_error_if_the_read_fails() -> None:
    async def check(node: OneNode) -> None:
        await node.produce(produce_request())
        node.machine.disk.sync(replica_at(node.machine).log.segments.active.file.path)
        await asyncio.sleep(_COLD_AFTER_S)
        node.machine.disk.hang()
        fetched = asyncio.create_task(node.fetch(fetch_request(min_bytes=1, max_wait_ms=5_000)))
        await asyncio.sleep(0.1)

        break_disk(node, "read")
        node.machine.disk.release()
        assert (await fetched).responses[0].partitions[0].error_code == ErrorCode.KAFKA_STORAGE_ERROR
        assert offline(node) == ["/one"]

    on_one_node(check, _TWO_DIRECTORIES)


def test_the_connection_is_closed_if_a_read_fails_while_the_response_is_written(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def fail(*_: object) -> int:
        raise OSError(errno.EIO, "simulated EIO")

    async def check(node: OneNode) -> None:
        await node.produce(produce_request(a_batch(bytes(200_000))))
        monkeypatch.setattr(MountedFile, "read_into", fail)
        with pytest.raises((asyncio.IncompleteReadError, ConnectionError)):
            await node.fetch(fetch_request())
        assert offline(node) == ["/one"]

    on_one_node(check, _TWO_DIRECTORIES)


def test_a_failed_background_read_takes_the_directory_offline_without_raising() -> None:
    async def check(node: OneNode) -> None:
        await node.produce(produce_request())
        break_disk(node, "read")
        await complete(replica_at(node.machine).preload(read_all))
        assert offline(node) == ["/one"]

    on_one_node(check, _TWO_DIRECTORIES)


def test_only_the_first_failure_of_a_directory_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    async def check(node: OneNode) -> None:
        directory, _ = broker_of(node.machine.running).directories.all()
        directory.fail("The first error", OSError(errno.EIO, "simulated EIO"))
        directory.fail("The second error", OSError(errno.EIO, "simulated EIO"))

    on_one_node(check, _TWO_DIRECTORIES)
    assert "The first error" in caplog.text
    assert "The second error" not in caplog.text


def test_a_broker_halts_when_its_last_log_directory_fails() -> None:
    async def check(node: OneNode) -> None:
        break_disk(node, "write")
        with pytest.raises((asyncio.IncompleteReadError, ConnectionError)):
            await node.produce(produce_request())
        assert node.machine.halted == ["Shutdown broker because all log dirs in /one have failed"]

    on_one_node(check, {"log.dirs": "/one", "metadata.log.dir": "/meta"})
