"""Runs one task: moves records between its connector and Kafka, and commits offsets."""
