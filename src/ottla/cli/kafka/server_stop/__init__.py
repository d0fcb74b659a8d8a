"""Kafka's tool `kafka-server-stop.sh`."""
