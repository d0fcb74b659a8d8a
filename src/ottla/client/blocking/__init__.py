"""Blocking versions of the clients, for code that doesn't run an event loop.

`Producer`, `Consumer`, `ShareConsumer` and `Admin` mirror the classes in `ottla.client`. Their methods have
the same names, arguments and results, but block until the work is done.

Each class wraps its asyncio counterpart, and a single background thread serves all the connections in a
process. To see how calls cross between the threads, start with `loop_bridge` and `callbacks`.
"""

from importlib import import_module
from typing import TYPE_CHECKING

from ottla.client.blocking.callbacks import RebalanceListener
from ottla.client.blocking.consumer import Consumer
from ottla.client.blocking.producer import Producer

if TYPE_CHECKING:
    from ottla.client.blocking.admin import Admin
    from ottla.client.blocking.rows import read_topic
    from ottla.client.blocking.share_consumer import ShareConsumer

__all__ = ["Admin", "Consumer", "Producer", "RebalanceListener", "ShareConsumer", "read_topic"]

_MODULES = {"Admin": "admin", "ShareConsumer": "share_consumer", "read_topic": "rows"}
"""Names that few applications need, and that are therefore imported on first use."""


if not TYPE_CHECKING:  # hidden from type checkers, which would otherwise accept any misspelt name

    def __getattr__(name: str) -> object:
        if name not in _MODULES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(import_module(f"{__name__}.{_MODULES[name]}"), name)
