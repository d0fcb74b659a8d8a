"""Shared helpers that run nodes and clusters as processes."""
