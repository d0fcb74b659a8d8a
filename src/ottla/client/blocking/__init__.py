"""The same clients for code without an event loop.

Methods have the names, arguments and results of those in `ottla.client`, and return when their work is done.
One background thread serves all connections of a process.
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
"""Names that few applications need. Each is imported when it is first used."""


if not TYPE_CHECKING:  # type checkers would accept any misspelt name

    def __getattr__(name: str) -> object:
        if name not in _MODULES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(import_module(f"{__name__}.{_MODULES[name]}"), name)
