"""A test that waits for a dead letter needs no timeout of its own."""

import inspect

from ottla.client.core.failure_policy import RETRY_DELAYS_MS
from ottla.testing import Kafka


def test_the_default_timeout_of_read_outlasts_the_default_retries() -> None:
    assert inspect.signature(Kafka.read).parameters["timeout_ms"].default > 2 * sum(RETRY_DELAYS_MS)
