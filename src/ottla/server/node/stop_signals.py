"""The signals that stop a node."""

import asyncio
import signal
from collections.abc import Callable


def on_stop_signal(stop: Callable[[signal.Signals], None]) -> None:
    """Call `stop` on the running loop at each SIGTERM, SIGINT and SIGHUP, as Kafka stops at these.

    SIGHUP is sent when the terminal is closed. It stays ignored if `nohup` started the node.
    """
    loop = asyncio.get_running_loop()
    for each in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        if each is not signal.SIGHUP or signal.getsignal(each) is not signal.SIG_IGN:
            loop.add_signal_handler(each, stop, each)
