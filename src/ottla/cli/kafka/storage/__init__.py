"""Kafka's tool `kafka-storage.sh`."""
