"""Kafka's tool `kafka-delete-records.sh`."""
