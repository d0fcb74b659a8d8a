"""Advice for users who need a feature that only Java plugins provide."""

from typing import Final

JAVA_PACKAGES: Final = ("org.", "com.", "io.", "net.")
"""Package prefixes that identify a name as a Java class."""
USE_JAVA: Final = (
    "Run this connector in Apache Kafka's worker, on the same brokers, with another group.id and other "
    "storage topics: see 'Run Java connectors' in docs/connect/workers.md."
)
