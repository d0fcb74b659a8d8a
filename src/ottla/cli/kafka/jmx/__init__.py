"""Kafka's tool `kafka-jmx.sh`."""
