"""Kafka's tool `kafka-leader-election.sh`."""
