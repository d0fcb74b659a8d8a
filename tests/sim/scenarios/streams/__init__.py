"""Simulated worlds that run a Streams application."""
