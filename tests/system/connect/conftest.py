"""A broker for the Connect workers in these tests."""

from tests.system.e2e.conftest import kafka

__all__ = ["kafka"]
