"""Kafka's tool `kafka-broker-api-versions.sh`."""
