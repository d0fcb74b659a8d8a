"""Kafka's tool `kafka-streams-application-reset.sh`."""
