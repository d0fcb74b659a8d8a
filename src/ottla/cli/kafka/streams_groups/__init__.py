"""Kafka's tool `kafka-streams-groups.sh`."""
