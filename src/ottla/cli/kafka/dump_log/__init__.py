"""Kafka's tool `kafka-dump-log.sh`."""
