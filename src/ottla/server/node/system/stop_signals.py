"""Handles the signals that stop a node."""

import signal
from collections.abc import Callable
from functools import partial

from ottla.host.signals import add_signal_handler, stop_signals


def on_stop_signal(stop: Callable[[signal.Signals], object]) -> None:
    """Call `stop` on the running loop for every SIGTERM, SIGINT or SIGHUP.

    Kafka stops on the same signals. SIGHUP is sent when the terminal closes, but it remains ignored if the
    node was started with `nohup`.
    """
    for stop_signal in stop_signals():
        add_signal_handler(stop_signal, partial(stop, stop_signal))
