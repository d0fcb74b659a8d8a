"""Bugs that a siege must find. A request triggers the bug that its client id names.

As a program, this module runs `ottla` with these bugs.
"""

import asyncio
import os
import sys
import time
from collections.abc import Callable
from typing import Any, Final

from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.pipeline import RequestPipeline

_STALL_S: Final = 0.2
_seen: set[Any] = set()
"""All connections that have sent a request."""
_forwarders: set[Any] = set()
"""Connections that have sent an Envelope."""
_ignored_client_ids: list[str] = []
"""Prefixes of the ids of clients that get no responses."""


def _spin(seconds: float) -> None:
    ends_s = time.thread_time() + seconds
    while time.thread_time() < ends_s:
        pass


def _others(context: RequestContext) -> list[Any]:
    return [each.transport for each in _seen - {context.connection} if not each.transport.is_closing()]


def _starve_others(context: RequestContext) -> None:
    """Keep the event loop turning, but read no other connection."""
    others = _others(context)

    def work(slices: int) -> None:
        _spin(_STALL_S / 100)
        if slices:
            asyncio.get_running_loop().call_soon(work, slices - 1)
        else:
            for transport in others:
                transport.resume_reading()

    for transport in others:
        transport.pause_reading()
    work(100)


def _close_others(context: RequestContext) -> None:
    for transport in _others(context):
        transport.close()


def _ignore_followers(context: RequestContext) -> None:
    _ignored_client_ids.append("broker-")
    for each in _seen:
        each.repeated = None


def _fail(context: RequestContext) -> None:
    raise KeyError("planted bug")


AT_THE_BROKER: Final[dict[str, Callable[[RequestContext], object]]] = {
    "a blocked event loop": lambda context: _spin(_STALL_S),
    "starved connections": _starve_others,
    "closed connections": _close_others,
    "a peak of memory": lambda context: b"x" * 300 * 2**20,
    "a flooded log": lambda context: sys.stdout.write("line\n" * 250_000),
    "ignored followers": _ignore_followers,
}
AT_THE_CONTROLLER: Final[dict[str, Callable[[RequestContext], object]]] = {
    "a blocked controller": lambda context: _spin(_STALL_S),
    "an exception in the controller": _fail,
    "a halt of the controller": lambda context: os._exit(1),
}
"""Bugs that only a forwarded request triggers."""


def _plant() -> None:
    handle = RequestPipeline._handle

    def handled(self: RequestPipeline, api: Any, frame: Any, context: RequestContext) -> Any:
        _seen.add(context.connection)
        client_id = context.header.client_id or ""
        if api.name == "envelope":
            _forwarders.add(context.connection)
        if bug := (AT_THE_CONTROLLER if context.connection in _forwarders else AT_THE_BROKER).get(client_id):
            bug(context)
        if client_id.startswith(tuple(_ignored_client_ids)):
            return Deferred()
        return handle(self, api, frame, context)

    RequestPipeline._handle = handled  # type: ignore[method-assign]


if __name__ == "__main__":
    from ottla.cli.main import main

    _plant()
    main()
