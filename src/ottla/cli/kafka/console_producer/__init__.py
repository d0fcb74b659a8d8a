"""Kafka's tool `kafka-console-producer.sh`."""
