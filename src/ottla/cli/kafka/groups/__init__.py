"""Kafka's tool `kafka-groups.sh`."""
