"""Simulates every kind of reader against a partially failing dependency."""
