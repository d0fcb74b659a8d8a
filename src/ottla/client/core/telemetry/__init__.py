"""Metrics that clients send to the brokers which ask for them (KIP-714)."""
