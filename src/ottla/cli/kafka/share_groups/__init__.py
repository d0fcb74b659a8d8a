"""Kafka's tool `kafka-share-groups.sh`."""
