"""Runs connector code in separate processes, so that one connector can't harm another."""
