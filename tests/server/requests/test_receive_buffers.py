"""Buffers for received requests."""

from ctypes import addressof, c_char
from mmap import PAGESIZE

from ottla.server.requests.receive_buffers import ReceiveBuffers


def test_large_buffers_start_at_a_page_boundary() -> None:
    """Copying to other addresses can take ten times as long."""
    buffers = ReceiveBuffers()
    held = buffers.hold(buffers.shared, 1 << 20)
    for buffer in (buffers.shared, held):
        assert addressof(c_char.from_buffer(buffer)) % PAGESIZE == 0
