"""The wall clock and the random numbers of a client. The simulator replaces them."""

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
    """Returns the seconds since 1970."""


PORTS: Final[ContextVar[Ports]] = ContextVar("PORTS")
"""Set in a simulation, for all clients that are created in this context."""


def current_ports() -> Ports:
    return PORTS.get(None) or Ports(SystemEntropy(), time.time)


def wall_ms() -> int:
    """Return the milliseconds since 1970."""
    return int(current_ports().wall_s() * 1000)
