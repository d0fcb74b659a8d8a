"""Ottla: an independent implementation of Apache Kafka in Python."""

from ottla import compiled

__version__ = "0.3.0"
KAFKA_VERSION = "4.4.0"
"""The Apache Kafka release that Ottla matches. Kafka's tools print it as their version."""

compiled.install()
