"""Explains why a client can't connect, and reports its metrics to the brokers."""
