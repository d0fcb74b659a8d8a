"""Situations that need more than requests: gaps in logs, several log directories, and missing brokers."""
