"""Kafka's tool `kafka-cluster.sh`."""
