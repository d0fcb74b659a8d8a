"""Run a real broker in your tests. With pytest, use the `kafka` fixture (see plugin.py).

with broker() as kafka:
    topic = kafka.topic()
    kafka.produce(topic, b"hello")
    assert [record.value for record in kafka.read(topic, 1)] == [b"hello"]
"""

from importlib import import_module
from typing import TYPE_CHECKING

from ottla.extras import needs_extra

if TYPE_CHECKING:
    from ottla.testing.brokers import broker, broker_process
    from ottla.testing.connect.checks import check_sink, check_source
    from ottla.testing.connect.sink_driver import SinkDriver
    from ottla.testing.connect.source_driver import SourceDriver
    from ottla.testing.kafka import Kafka
    from ottla.testing.registries import schema_registry

__all__ = [
    "Kafka",
    "SinkDriver",
    "SourceDriver",
    "broker",
    "broker_process",
    "check_sink",
    "check_source",
    "schema_registry",
]
_MODULES = {
    "SinkDriver": "connect.sink_driver",
    "SourceDriver": "connect.source_driver",
    "check_sink": "connect.checks",
    "check_source": "connect.checks",
    "schema_registry": "registries",
}


if not TYPE_CHECKING:  # otherwise type checkers would accept any misspelt name

    def __getattr__(name: str) -> object:
        """Import names lazily.

        pytest loads this package even if the broker's dependencies are missing.
        """
        if name not in __all__:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        module = _MODULES.get(name, "brokers")
        with needs_extra("connect" if module.startswith("connect.") else "server"):
            return getattr(import_module(f"ottla.testing.{module}"), name)
