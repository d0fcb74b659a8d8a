"""The signals that stop a node."""

import asyncio
import signal
from collections.abc import Callable


def on_stop_signal(stop: Callable[[signal.Signals], object]) -> None:
    """Call `stop` on the running loop at each SIGTERM, SIGINT and SIGHUP, which also stop Kafka.

    SIGHUP is sent when the terminal is closed. It stays ignored if `nohup` started the node.
    """
    loop = asyncio.get_running_loop()
    for stop_signal in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        if stop_signal is not signal.SIGHUP or signal.getsignal(stop_signal) is not signal.SIG_IGN:
            loop.add_signal_handler(stop_signal, stop, stop_signal)
