"""Shared parts of Kafka's tools for consumer, share and streams groups."""
