"""Kafka's tool `kafka-producer-perf-test.sh`."""
