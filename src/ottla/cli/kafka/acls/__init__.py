"""Kafka's tool `kafka-acls.sh`."""
