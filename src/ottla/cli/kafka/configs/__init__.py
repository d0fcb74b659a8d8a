"""Kafka's tool `kafka-configs.sh`."""
