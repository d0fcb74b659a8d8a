"""Kafka's tool `kafka-delegation-tokens.sh`."""
