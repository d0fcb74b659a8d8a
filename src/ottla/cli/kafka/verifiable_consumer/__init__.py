"""Kafka's tool `kafka-verifiable-consumer.sh`."""
