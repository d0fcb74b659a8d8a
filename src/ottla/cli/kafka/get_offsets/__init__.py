"""Kafka's tool `kafka-get-offsets.sh`."""
