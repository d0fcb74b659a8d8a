"""Kafka's tool `kafka-verifiable-producer.sh`."""
