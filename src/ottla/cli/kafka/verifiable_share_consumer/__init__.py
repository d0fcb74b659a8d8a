"""Kafka's tool `kafka-verifiable-share-consumer.sh`."""
