"""Kafka's tool `kafka-consumer-groups.sh`."""
