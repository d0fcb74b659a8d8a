"""A simulated name server, in which each host's address is simply its name."""

import socket
from collections import defaultdict
from collections.abc import Callable
from concurrent.futures import Future
from contextvars import Context

from ottla.net.resolver import Resolver
from ottla.sim.loop import SimLoop


class NameServer:
    """Answers lookups from the hosts' real resolvers, in virtual time."""

    def __init__(self, loop: SimLoop, is_running: Callable[[str], bool]) -> None:
        self._loop = loop
        self._is_running = is_running
        self.lookup_s = 0.0
        """How long a successful lookup takes."""
        self.stopped_host_s: float | None = None
        """If set, looking up a stopped host fails after this long, as it does for a stopped container."""
        self.resolvers = defaultdict[str, Resolver](lambda: Resolver(self._start, loop.time))
        """Each host's resolver, created on first use."""

    def _start(self, host: str, result: Future[list[str]]) -> None:
        # Give the timers an empty context, so that they don't belong to any host and aren't lost when a host
        # crashes.
        if self.stopped_host_s is not None and not self._is_running(host):
            error = socket.gaierror(socket.EAI_AGAIN, "Temporary failure in name resolution")
            self._loop.call_later(self.stopped_host_s, result.set_exception, error, context=Context())
        elif self.lookup_s:
            self._loop.call_later(self.lookup_s, result.set_result, [host], context=Context())
        else:
            result.set_result([host])
