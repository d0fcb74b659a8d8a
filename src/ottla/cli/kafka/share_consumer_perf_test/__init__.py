"""Kafka's tool `kafka-share-consumer-perf-test.sh`."""
