"""Kafka's tool `kafka-reassign-partitions.sh`."""
