"""Kafka's tool `kafka-log-dirs.sh`."""
