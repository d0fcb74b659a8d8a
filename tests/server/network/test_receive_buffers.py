"""Tests for request receive buffers."""

import asyncio
from ctypes import addressof, c_char
from mmap import PAGESIZE

from ottla.server.network.receive_buffers import ReceiveBuffers
from tests.server.network.test_connection import Script, a_connection

_MIB = 1024 * 1024


def test_large_buffers_start_at_a_page_boundary() -> None:
    """Copying to other addresses can take ten times as long."""
    buffers = ReceiveBuffers()
    held = buffers.hold(buffers.shared, 1 << 20)
    for buffer in (buffers.shared, held):
        assert addressof(c_char.from_buffer(buffer)) % PAGESIZE == 0


def test_connections_that_send_a_few_bytes_do_not_each_hold_a_large_recycled_buffer() -> None:
    buffers, held = ReceiveBuffers(), []
    for _ in range(100):
        buffers.release(buffers.hold(memoryview(bytes(2 * _MIB)), 4 * _MIB))  # a request that is served
        held.append(buffers.hold(buffers.shared[:5], 20_000))
    assert sum(map(len, held)) < 140 * _MIB


def test_reads_are_small_while_buffer_usage_is_high() -> None:
    async def run() -> None:
        script = Script()
        connection, _ = a_connection(script)
        buffers = connection._shared.buffers
        held = [buffers.hold(buffers.shared, _MIB) for _ in range(300)]
        assert len(connection.get_buffer(-1)) == 16 * 1024
        for each in held:
            buffers.release(each)
        assert len(connection.get_buffer(-1)) == 256 * 1024

    asyncio.run(run())


def test_a_buffer_filled_by_a_complete_frame_is_enlarged_for_the_next_read() -> None:
    buffers = ReceiveBuffers()
    assert len(buffers.enlarge(buffers.hold(memoryview(b"frame"), 5), 5)) > 5
