"""Kafka's tool `kafka-metadata-quorum.sh`."""
