"""Kafka's tool `kafka-console-consumer.sh`."""
