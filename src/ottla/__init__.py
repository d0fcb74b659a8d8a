"""Ottla: Apache Kafka, the whole system, in Python."""

from ottla import compiled

__version__ = "0.1.0"
KAFKA_VERSION = "4.4.0"
"""The release of Apache Kafka that this one matches. Commands print it where Kafka's print their own."""

compiled.install()
