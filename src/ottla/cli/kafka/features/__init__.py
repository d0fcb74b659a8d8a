"""Kafka's tool `kafka-features.sh`."""
