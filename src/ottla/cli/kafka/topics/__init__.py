"""Kafka's tool `kafka-topics.sh`."""
