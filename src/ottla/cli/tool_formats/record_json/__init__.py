"""Formats records as JSON, the way Kafka's tools do."""
