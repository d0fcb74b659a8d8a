"""Tests that a connection parses frames, starts requests in order, and sends responses in order."""

import asyncio
from functools import partial
from typing import Any, cast

import pytest

from ottla.protocol.wire.primitives import ProtocolError
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.network.connection import Connection
from ottla.server.network.connection_resources import ConnectionResources
from ottla.server.network.pause_reasons import PauseReason
from ottla.server.network.waiting_responses import ResponseFrame
from ottla.server.requests.fast.gathered_produce import append_gathered
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.response_memory import ResponseMemory
from tests.support.waiting import wait_until_async

PRODUCE, OTHER = 0, 3


class Wire:
    """A transport that stores written bytes and whether reading is paused."""

    def __init__(self) -> None:
        self.sent = bytearray()
        self.writes: list[bytes] = []
        self.reading = True
        self.closed = False
        self.is_slow = False
        """Whether the peer reads nothing, so that written bytes stay in the buffer."""
        self.connection: Any = None

    def write(self, data: bytes) -> None:
        self.sent += data
        self.writes.append(data)
        if self.is_slow:
            self.connection.pause_writing()

    def writelines(self, parts: list[bytes]) -> None:
        self.sent += b"".join(parts)

    def abort(self) -> None:
        self.closed = True

    def pause_reading(self) -> None:
        self.reading = False

    def resume_reading(self) -> None:
        self.reading = True

    def is_closing(self) -> bool:
        return self.closed

    def close(self) -> None:
        self.closed = True

    def get_extra_info(self, name: str) -> tuple[str, int] | None:
        return ("127.0.0.1", 4_000) if name == "peername" else None


class Script:
    """A pipeline with scripted responses: bytes, or a Deferred that the test settles."""

    def __init__(self) -> None:
        self.begun: list[bytes] = []
        self.deferreds: dict[bytes, Deferred[ResponseFrame]] = {}
        self.refusals: list[str] = []
        self.now_s = 0.0
        self.closed: list[Connection] = []

    def open_session(self, connection: Connection) -> None:
        pass

    def has_permission(self, connection: Connection) -> bool:
        return True

    def log_failed_handshake(self, client_host: str, reason: str) -> None:
        pass

    def accept(self, frame: memoryview, connection: Connection) -> ResponseFrame | Deferred[ResponseFrame]:
        body = bytes(frame)
        self.begun.append(body)
        if body.endswith(b"fault"):
            raise KeyError("ours")
        if body.endswith(b"bad"):
            raise ProtocolError("bad")
        if body.endswith(b"settling"):
            self.deferreds[self.begun[-2]].settle(b"<settled>")
        if body.endswith(b"slow"):
            self.now_s += 1
        if body.endswith(b"costly"):
            self.now_s += 0.001
        if body.endswith(b"much"):
            return bytes(100_000)
        if body.endswith(b"ready"):
            ready = Deferred[ResponseFrame]()
            ready.settle(b"<ready>")
            return ready
        if body.endswith(b"worker, later"):
            connection.pause(PauseReason.WORKER)
        if body.endswith(b"later"):
            self.deferreds[body] = deferred = Deferred[ResponseFrame]()
            return deferred
        return b"<" + body[2:] + b">"

    def log_fault(self, connection: Connection, fault: Exception) -> None:
        self.refusals.append(repr(fault))

    def log_protocol_error(self, connection: Connection, reason: str) -> None:
        self.refusals.append(reason)


def a_frame(text: bytes, key: int = OTHER) -> bytes:
    body = key.to_bytes(2, "big") + text
    return len(body).to_bytes(4, "big") + body


def resources_of(script: Script) -> ConnectionResources:
    """The resources of a node whose time is that of `script`."""
    clock = Clock(lambda: script.now_s)
    deadlines = Deadlines(clock)
    return ConnectionResources(
        clock, deadlines, ResponseMemory(clock, deadlines), partial(append_gathered, clock)
    )


def a_connection(
    script: Script, frame_bytes_max: int = 1_000_000, shared: ConnectionResources | None = None
) -> tuple[Connection, Wire]:
    """A connection that is alone, unless it has `shared` resources."""
    wire, resources = Wire(), shared or resources_of(script)
    connection = Connection(
        script,
        resources,
        identity=1,
        frame_bytes_max=frame_bytes_max,
        on_close=script.closed.append,
    )
    wire.connection = connection
    if shared is None:
        resources.batch.last_read = connection
    connection.connection_made(cast("asyncio.BaseTransport", wire))
    return connection, wire


def feed(connection: Connection, data: bytes, piece: int = 1 << 20) -> None:
    at = 0
    while at < len(data):
        target = connection.get_buffer(-1)
        size = min(piece, len(target), len(data) - at)
        target[:size] = data[at : at + size]
        connection.buffer_updated(size)
        at += size


def in_a_loop(work: Any) -> None:
    async def run() -> None:
        work()
        await asyncio.sleep(0)

    asyncio.run(run())


@pytest.mark.parametrize("piece", [1, 3, 7, 10_000])
def test_frames_are_parsed_regardless_of_how_the_bytes_are_split(piece: int) -> None:
    script = Script()
    connection, wire = a_connection(script)
    feed(connection, a_frame(b"one") + a_frame(b"two") + a_frame(b"x" * 5_000), piece)
    assert wire.sent == b"<one><two><" + b"x" * 5_000 + b">"


def test_a_frame_can_be_larger_than_the_shared_buffer() -> None:
    script = Script()
    connection, wire = a_connection(script)
    feed(connection, a_frame(b"y" * 600_000), 64_000)
    assert len(wire.sent) == 600_002


def test_responses_on_busy_connections_are_sent_together() -> None:
    shared = resources_of(script := Script())
    (one, to_one), (other, to_other) = (a_connection(script, shared=shared) for _ in range(2))

    def work() -> None:
        feed(one, a_frame(b"a"))
        feed(other, a_frame(b"b"))
        assert to_one.sent == to_other.sent == b""

    in_a_loop(work)
    assert to_one.sent == b"<a>"
    assert to_other.sent == b"<b>"


def test_a_single_active_connection_gets_its_responses_immediately() -> None:
    shared = resources_of(script := Script())
    connection, wire = a_connection(script, shared=shared)

    def work() -> None:
        feed(connection, a_frame(b"a"))
        shared.batch.end()
        feed(connection, a_frame(b"b"))
        assert wire.sent == b"<a><b>"

    in_a_loop(work)
    assert shared.batch.last_read is connection


class Gathering:
    """A repeated request that waits for other connections."""

    gathers = True

    def handle(self, data: memoryview, start: int) -> tuple[int, None]:
        return start, None


def test_a_gathered_request_is_handled_even_if_the_session_ends_in_the_meantime() -> None:
    def work() -> None:
        shared = resources_of(script := Script())
        connection, wire = a_connection(script, shared=shared)
        connection.repeated = Gathering()
        feed(connection, a_frame(b"request"))
        assert connection.gathered is not None
        connection.repeated = None
        shared.batch.end()
        assert wire.sent == b"<request>"

    in_a_loop(work)


def test_responses_are_sent_in_the_order_they_become_ready() -> None:
    shared = resources_of(script := Script())
    (waiting, to_waiting), (asking, to_asking) = (a_connection(script, shared=shared) for _ in range(2))
    to_waiting.writes = to_asking.writes

    def work() -> None:
        feed(waiting, a_frame(b"later"))
        shared.batch.end()
        feed(asking, a_frame(b"a"))
        shared.batch.end()
        script.deferreds[script.begun[0]].settle(b"<late>")
        feed(asking, a_frame(b"b"))

    in_a_loop(work)
    assert to_asking.writes == [b"<a>", b"<late>", b"<b>"]


def test_a_request_starts_once_all_earlier_requests_are_answered() -> None:
    script = Script()
    connection, wire = a_connection(script)

    def work() -> None:
        feed(connection, a_frame(b"later") + a_frame(b"next"))
        assert [body[2:] for body in script.begun] == [b"later"]
        assert not wire.reading
        script.deferreds[script.begun[0]].settle(b"<late>")

    in_a_loop(work)
    assert wire.sent == b"<late><next>"
    assert wire.reading


def test_a_ready_response_does_not_delay_the_next_request() -> None:
    script = Script()
    connection, wire = a_connection(script)
    feed(connection, a_frame(b"ready") + a_frame(b"ready") + a_frame(b"next"))
    assert wire.sent == b"<ready><ready><next>"


def test_produce_requests_are_pipelined_but_answered_in_order() -> None:
    script = Script()
    connection, wire = a_connection(script)

    def work() -> None:
        feed(connection, a_frame(b"later", PRODUCE) + a_frame(b"second", PRODUCE))
        assert [body[2:] for body in script.begun] == [b"later", b"second"]
        assert wire.sent == b""
        script.deferreds[script.begun[0]].settle(b"<first>")

    in_a_loop(work)
    assert wire.sent == b"<first><second>"


def test_a_request_that_completes_the_previous_one_does_not_delay_the_next() -> None:
    script = Script()
    connection, wire = a_connection(script)
    frames = a_frame(b"later", PRODUCE) + a_frame(b"settling", PRODUCE) + a_frame(b"next")
    in_a_loop(lambda: feed(connection, frames))
    assert wire.sent == b"<settled><settling><next>"


def test_only_one_more_frame_is_read_while_a_response_is_pending() -> None:
    script = Script()
    connection, wire = a_connection(script)
    feed(connection, a_frame(b"later"))
    assert wire.reading
    waiting = a_frame(b"waiting")
    feed(connection, waiting[:6])
    assert wire.reading
    feed(connection, waiting[6:])
    assert not wire.reading


@pytest.mark.parametrize("piece", [1, 10_000])
def test_a_large_frame_is_read_only_when_its_request_may_start(piece: int) -> None:
    async def run() -> None:
        script, large = Script(), a_frame(b"y" * 600_000)
        connection, wire = a_connection(script)
        feed(connection, a_frame(b"later") + large[:4], piece)
        assert not wire.reading
        script.deferreds[script.begun[0]].settle(b"<first>")
        await wait_until_async(lambda: wire.reading)
        feed(connection, large[4:])
        assert wire.sent == b"<first><" + b"y" * 600_000 + b">"

    asyncio.run(run())


def test_a_closed_connection_discards_its_pending_responses() -> None:
    script = Script()
    connection, wire = a_connection(script)
    feed(connection, a_frame(b"later"))
    connection.connection_lost(None)
    script.deferreds[script.begun[0]].settle(b"<dropped>")
    assert wire.sent == b""


def test_a_client_with_a_protocol_error_is_disconnected_after_earlier_responses() -> None:
    script = Script()
    connection, wire = a_connection(script)
    feed(connection, a_frame(b"good") + a_frame(b"bad") + a_frame(b"never"))
    assert wire.sent == b"<good>"
    assert wire.closed
    assert len(script.begun) == 2


def test_a_bug_in_a_handler_is_logged_and_closes_the_connection() -> None:
    script = Script()
    connection, wire = a_connection(script)
    feed(connection, a_frame(b"good") + a_frame(b"fault") + a_frame(b"never"))
    assert wire.sent == b"<good>"
    assert wire.closed
    assert script.refusals == ["KeyError('ours')"]


@pytest.mark.parametrize("size", [-1, 101, 2**31 - 1])
def test_a_frame_with_an_invalid_size_closes_the_connection(size: int) -> None:
    script = Script()
    connection, wire = a_connection(script, frame_bytes_max=100)
    feed(connection, size.to_bytes(4, "big", signed=True) + b"abc")
    assert wire.closed
    assert script.begun == []
    assert script.refusals


def test_no_request_starts_while_the_client_is_not_reading_responses() -> None:
    script = Script()
    connection, wire = a_connection(script)

    def work() -> None:
        connection.pause_writing()
        feed(connection, a_frame(b"one"))
        assert script.begun == []
        connection.resume_writing()

    in_a_loop(work)
    assert wire.sent == b"<one>"


def test_large_responses_must_be_read_before_the_next_request_starts() -> None:
    script = Script()
    connection, wire = a_connection(script)
    wire.is_slow = True

    def work() -> None:
        feed(connection, a_frame(b"much") * 5)
        assert len(script.begun) == 1
        connection.resume_writing()

    in_a_loop(work)
    assert len(script.begun) == 2
    assert len(wire.sent) == 200_000


def test_an_announced_frame_uses_no_memory_before_its_bytes_arrive() -> None:
    connection, _ = a_connection(Script(), frame_bytes_max=100_000_000)
    feed(connection, (100_000_000).to_bytes(4, "big") + b"xyz")
    assert len(connection.get_buffer(-1)) < 20_000


def test_up_to_a_thousand_produce_requests_are_pipelined() -> None:
    script = Script()
    connection, wire = a_connection(script)
    feed(connection, b"".join(a_frame(b"%d later" % number, PRODUCE) for number in range(1_100)))
    assert len(script.begun) == 1_000
    assert not wire.reading


def test_a_connection_resumes_once_all_pause_reasons_are_cleared() -> None:
    script = Script()
    connection, wire = a_connection(script)

    async def run() -> None:
        connection.pause(PauseReason.CONNECTION_LIMIT)
        connection.pause(PauseReason.SLOW_READER)
        feed(connection, a_frame(b"one"))
        connection.resume(PauseReason.SLOW_READER)
        await asyncio.sleep(0)
        assert script.begun == []
        connection.resume(PauseReason.CONNECTION_LIMIT)
        await asyncio.sleep(0)

    asyncio.run(run())
    assert wire.sent == b"<one>"


def test_requests_that_exceed_the_time_slice_wait_for_a_later_iteration() -> None:
    async def run() -> None:
        connection, wire = a_connection(Script())
        feed(connection, a_frame(b"quick") + a_frame(b"slow") * 2)
        assert wire.sent == b"<quick><slow>"
        await wait_until_async(lambda: wire.sent == b"<quick><slow><slow>" and wire.reading)

    asyncio.run(run())
