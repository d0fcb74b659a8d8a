"""Validates client arguments and Kafka properties, and converts them to settings."""
