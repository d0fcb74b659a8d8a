"""Signals stop services that run at the same time, such as two consumers of one process."""

import asyncio
import signal
from contextlib import ExitStack, closing

from ottla.client.consuming.processing.stop_signals import handle_stop_signals


def test_one_signal_stops_all_services() -> None:
    stopped: list[str] = []
    with (
        closing(asyncio.new_event_loop()) as loop,
        handle_stop_signals(lambda: stopped.append("first"), loop),
        handle_stop_signals(lambda: stopped.append("second"), loop),
    ):
        signal.raise_signal(signal.SIGTERM)
        loop.call_soon(loop.stop)
        loop.run_forever()
    assert stopped == ["first", "second"]


def test_the_previous_signal_handler_is_restored_when_the_last_service_exits() -> None:
    earlier = signal.getsignal(signal.SIGTERM)
    with closing(asyncio.new_event_loop()) as loop, ExitStack() as first:
        first.enter_context(handle_stop_signals(loop.stop, loop))
        with handle_stop_signals(loop.stop, loop):
            first.close()
            assert signal.getsignal(signal.SIGTERM) is not earlier
    assert signal.getsignal(signal.SIGTERM) is earlier
