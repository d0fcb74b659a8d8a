"""Check that a test doesn't need a custom timeout to wait for a dead letter."""

import inspect

from ottla.client.core.failure_policy import RETRY_DELAYS_MS
from ottla.testing import Kafka


def test_the_default_read_timeout_outlasts_the_default_retries() -> None:
    assert inspect.signature(Kafka.read).parameters["timeout_ms"].default > 2 * sum(RETRY_DELAYS_MS)
