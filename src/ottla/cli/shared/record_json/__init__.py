"""Formats records as JSON like Kafka's tools."""
