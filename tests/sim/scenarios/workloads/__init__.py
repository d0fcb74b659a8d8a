"""Clients for the single-node simulation. Each runs until its `stopping` is set."""
