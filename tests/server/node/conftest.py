"""Provides the `kafka` fixture, which exposes Kafka's own configuration classes."""

from tests.server.config.conftest import kafka

__all__ = ["kafka"]
