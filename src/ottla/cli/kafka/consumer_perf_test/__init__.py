"""Kafka's tool `kafka-consumer-perf-test.sh`."""
