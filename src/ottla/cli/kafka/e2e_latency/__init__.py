"""Kafka's tool `kafka-e2e-latency.sh`."""
