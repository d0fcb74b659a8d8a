"""Kafka's tool `kafka-replica-verification.sh`."""
