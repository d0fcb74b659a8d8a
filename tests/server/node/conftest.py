"""The fixture `kafka`, with Kafka's own configuration classes."""

from tests.server.config.conftest import kafka

__all__ = ["kafka"]
