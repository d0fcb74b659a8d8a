"""A broker for the workers of these tests."""

from tests.system.e2e.conftest import kafka

__all__ = ["kafka"]
