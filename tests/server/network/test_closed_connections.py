"""Tests that fully received produce requests are served even after the producer disconnects."""

import asyncio

from ottla.server.network.connection import Connection
from ottla.server.network.pause_reasons import PauseReason
from tests.server.network.test_connection import PRODUCE, Script, Wire, a_connection, a_frame, feed
from tests.support.waiting import wait_until_async

_LONG = a_frame(b"worker, later", PRODUCE)


def _disconnect(connection: Connection, wire: Wire) -> None:
    """End the connection as TLS does, which notices the end even while reading is paused."""
    connection.eof_received()
    wire.close()
    connection.connection_lost(None)


def _finish_work(connection: Connection, script: Script) -> None:
    script.deferreds[script.begun[0]].settle(None)
    connection.resume(PauseReason.WORKER)


def _started_after_disconnect(data: bytes) -> list[bytes]:
    """Return the requests of `data` that start, if the peer disconnects during the request before them."""
    script = Script()

    async def run() -> None:
        connection, wire = a_connection(script)
        feed(connection, _LONG + data)
        _disconnect(connection, wire)
        _finish_work(connection, script)
        await wait_until_async(lambda: script.closed == [connection], interval_s=0.001)

    asyncio.run(run())
    return [body[2:] for body in script.begun[1:]]


def test_complete_produce_requests_start_in_order_after_the_peer_has_disconnected() -> None:
    data = b"".join(a_frame(text, PRODUCE) for text in (b"a", b"slow", b"b", b"cut"))
    assert _started_after_disconnect(data[:-1]) == [b"a", b"slow", b"b"]


def test_no_further_request_starts_after_a_request_fails() -> None:
    assert _started_after_disconnect(a_frame(b"bad", PRODUCE) + a_frame(b"never", PRODUCE)) == [b"bad"]


def test_a_connection_counts_towards_the_limits_until_its_produce_request_is_served() -> None:
    async def run() -> None:
        script = Script()
        connection, wire = a_connection(script)
        feed(connection, _LONG)
        _disconnect(connection, wire)
        assert script.closed == []
        _finish_work(connection, script)
        assert script.closed == [connection]

    asyncio.run(run())


def test_a_connection_closes_with_its_socket_if_no_produce_request_is_pending() -> None:
    script = Script()
    connection, wire = a_connection(script)
    feed(connection, a_frame(b"worker, later"))
    _disconnect(connection, wire)
    assert script.closed == [connection]


def test_a_throttled_connection_whose_socket_is_gone_closes_when_aborted() -> None:
    """Idle connections are aborted. A quota may pause them for weeks."""
    script = Script()
    connection, wire = a_connection(script)
    connection.pause(PauseReason.QUOTA)
    feed(connection, a_frame(b"waits", PRODUCE))
    _disconnect(connection, wire)
    assert script.closed == []
    connection.abort()
    assert script.closed == [connection]


def test_only_the_produce_request_in_progress_is_served_after_a_connection_reset() -> None:
    async def run() -> None:
        script = Script()
        connection, wire = a_connection(script)
        feed(connection, _LONG + a_frame(b"never", PRODUCE))
        wire.abort()
        connection.connection_lost(ConnectionResetError())
        assert script.closed == []
        _finish_work(connection, script)
        assert script.closed == [connection]
        assert len(script.begun) == 1

    asyncio.run(run())


def test_a_connection_closed_by_the_node_does_not_wait_for_its_produce_request() -> None:
    connection, _ = a_connection(Script())
    feed(connection, _LONG)
    connection.close()
    connection.connection_lost(None)
    assert connection.is_closed
