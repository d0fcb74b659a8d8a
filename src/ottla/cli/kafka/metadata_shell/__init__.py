"""Kafka's tool `kafka-metadata-shell.sh`."""
