"""Kafka's tool `kafka-run-class.sh`."""
