"""Starts a Connect worker, and reads its files."""
