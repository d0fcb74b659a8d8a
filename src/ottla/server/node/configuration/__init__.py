"""Reads and validates a node's properties, and converts them into settings for each component."""
