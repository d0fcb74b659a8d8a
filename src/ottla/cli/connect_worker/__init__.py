"""Starts a Connect worker from its configuration files."""
