"""Tests that records are sent straight from file to socket until the socket is full, and that the rest is
copied."""

import socket
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path
from random import Random
from types import SimpleNamespace
from typing import Any, cast

import pytest

from ottla.host.ports import File
from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.wire.frame_memory import FrameMemory
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.partition_log import PartitionLog, Slice
from ottla.server.requests.data.large_frame import Part, UnreadableSlice, send_or_copy
from ottla.server.runtime.disk.local_disk import LocalDisk
from tests.server.core.log.a_log import NAME, a_batch, a_log, at, put, values
from tests.server.core.log.memory_disk import CountingEntropy

CONTENT = Random(1).randbytes(3_000_000)
LARGE = 140_000
Sockets = tuple[socket.socket, socket.socket]


@pytest.fixture
def file(tmp_path: Path) -> Iterator[File]:
    with closing(LocalDisk(lambda path, error: None)) as disk:
        opened = disk.open(str(tmp_path / "segment"))
        opened.write(0, CONTENT)
        yield opened


@pytest.fixture
def sockets() -> Iterator[Sockets]:
    """The node's socket, which takes more than one large slice but not all of the file, and the client's."""
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        socket.create_connection(listener.getsockname()) as client,
        listener.accept()[0] as node,
    ):
        node.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 200_000)
        node.setblocking(False)
        yield node, client


def a_slice(file: File, position: int, length: int) -> Slice:
    return Slice(cast("Any", SimpleNamespace(file=file, lent_end=0)), position, length, Offset(1))


def received(client: socket.socket, size: int) -> bytes:
    return client.recv(size, socket.MSG_WAITALL) if size else b""


def test_a_large_slice_is_not_copied(file: File, sockets: Sockets) -> None:
    node, client = sockets
    sent, rest = send_or_copy([b"head", a_slice(file, 7, LARGE), b"tail"], node.fileno(), FrameMemory())
    assert (received(client, sent), bytes(rest)) == (b"head" + CONTENT[7 : 7 + LARGE], b"tail")


def test_a_small_slice_is_copied(file: File, sockets: Sockets) -> None:
    sent, rest = send_or_copy([b"head", a_slice(file, 7, 20_000)], sockets[0].fileno(), FrameMemory())
    assert (sent, bytes(rest)) == (0, b"head" + CONTENT[7:20_007])


@pytest.mark.parametrize(
    "lengths",
    [[2_000_000], [LARGE, 10, 2_000_000, 10, LARGE], [100_000] * 20 + [LARGE], [LARGE] * 20],
    ids=["in the first slice", "in a later slice", "in small slices", "in one of many"],
)
def test_the_unsent_remainder_is_copied_when_the_socket_fills_up(
    file: File, sockets: Sockets, lengths: list[int]
) -> None:
    node, client = sockets
    parts: list[Part] = []
    for position, length in enumerate(lengths):
        parts += b"head", a_slice(file, position, length)
    sent, rest = send_or_copy(parts, node.fileno(), FrameMemory())
    assert sent
    assert rest
    expected = b"".join(b"head" + CONTENT[at : at + length] for at, length in enumerate(lengths))
    assert received(client, sent) + rest == expected


def test_everything_is_copied_if_the_socket_is_full(file: File, sockets: Sockets) -> None:
    node, _ = sockets
    node.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1)
    with suppress(BlockingIOError):
        while True:
            node.send(CONTENT)
    sent, rest = send_or_copy([b"head", a_slice(file, 0, LARGE)], node.fileno(), FrameMemory())
    assert rest == (b"head" + CONTENT[:LARGE])[sent:]  # a late acknowledgement may have made a little room


def test_a_socket_error_is_left_to_the_transport(file: File, sockets: Sockets) -> None:
    node, _ = sockets
    node.shutdown(socket.SHUT_WR)
    sent, rest = send_or_copy([b"head", a_slice(file, 0, LARGE)], node.fileno(), FrameMemory())
    assert (sent, bytes(rest)) == (0, b"head" + CONTENT[:LARGE])


def test_a_file_error_is_raised(file: File, sockets: Sockets) -> None:
    file.close()
    Path(file.path).unlink()
    Path(file.path).mkdir()
    with pytest.raises(UnreadableSlice, match="Is a directory"):
        send_or_copy([b"head", a_slice(file, 0, LARGE)], sockets[0].fileno(), FrameMemory())


@pytest.mark.parametrize("change", ["closed", "deleted", "replaced"])
def test_a_partly_sent_frame_no_longer_needs_its_file(file: File, sockets: Sockets, change: str) -> None:
    node, client = sockets
    sent, rest = send_or_copy([b"head", a_slice(file, 0, len(CONTENT))], node.fileno(), FrameMemory())
    file.close()
    if change != "closed":
        Path(file.path).unlink()
    if change == "replaced":
        file.write(0, bytes(len(CONTENT)))
    assert received(client, sent) + rest == b"head" + CONTENT


def test_truncation_does_not_change_the_frame_size_or_the_surviving_records(
    file: File, sockets: Sockets
) -> None:
    node, client = sockets
    sent, rest = send_or_copy([b"head", a_slice(file, 0, len(CONTENT))], node.fileno(), FrameMemory())
    file.truncate(50_000)
    file.write(50_000, bytes(len(CONTENT)))
    first = received(client, sent)
    assert (len(first), first[:50_004]) == (sent, b"head" + CONTENT[:50_000])
    assert rest == (b"head" + CONTENT)[sent:]


def truncated_while_sent(directory: Path, sockets: Sockets, *, is_consumer: bool) -> tuple[bytes, bytes]:
    """Send two batches, and truncate the second before the client reads. Return them as sent and received."""
    node, client = sockets
    with closing(LocalDisk(lambda path, error: None)) as disk:
        log = PartitionLog.create(
            disk, str(directory), NAME, LogConfig(), entropy=CountingEntropy(), now=at()
        )
        put(log, a_batch(b"kept"))
        put(log, a_batch(b"x" * LARGE))
        found = log.read(Offset(0), 2 * LARGE, end_offset=Offset(2), min_one_message=True)
        original = found.read()
        sent, rest = send_or_copy([found], node.fileno(), FrameMemory(), is_consumer=is_consumer)
        log.truncate_to(Offset(1), at())
        assert values(log) == [b"kept"]
    return original, received(client, sent) + rest


def test_truncation_does_not_alter_records_in_flight_to_a_consumer(tmp_path: Path, sockets: Sockets) -> None:
    original, arrived = truncated_while_sent(tmp_path, sockets, is_consumer=True)
    assert arrived == original


def test_a_follower_rejects_records_altered_by_a_truncation(tmp_path: Path, sockets: Sockets) -> None:
    original, arrived = truncated_while_sent(tmp_path, sockets, is_consumer=False)
    if arrived == original:
        pytest.skip("this system's sendfile copies the pages")
    with pytest.raises(CorruptBatch):
        a_log().append_as_follower(arrived, LeaderEpoch(0), at())
