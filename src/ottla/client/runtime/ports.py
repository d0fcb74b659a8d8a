"""A client's sources of wall-clock time and randomness, which the simulator can replace."""

import time
from collections.abc import Callable
from contextvars import ContextVar
from typing import Final, NamedTuple

from ottla.host.entropy import SystemEntropy
from ottla.host.ports import Entropy


class Ports(NamedTuple):
    """What a client needs from the operating system, besides the event loop."""

    entropy: Entropy
    wall_s: Callable[[], float]
    """Returns the current time in seconds since the Unix epoch."""


PORTS: Final[ContextVar[Ports]] = ContextVar("PORTS")
"""Overrides the ports for all clients created in this context. Simulations set it."""


def current_ports() -> Ports:
    return PORTS.get(None) or Ports(SystemEntropy(), time.time)


def wall_ms() -> int:
    """Return the current time in milliseconds since the Unix epoch."""
    return int(current_ports().wall_s() * 1000)
