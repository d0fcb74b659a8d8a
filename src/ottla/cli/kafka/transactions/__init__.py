"""Kafka's tool `kafka-transactions.sh`."""
