"""Kafka's tool `kafka-console-share-consumer.sh`."""
