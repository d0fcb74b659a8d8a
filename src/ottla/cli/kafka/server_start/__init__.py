"""Kafka's tool `kafka-server-start.sh`."""
