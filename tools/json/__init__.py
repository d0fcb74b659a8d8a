"""Generates the JSON field names that Kafka's tools print for records, from the definitions in its jars."""
