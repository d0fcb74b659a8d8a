"""Clients of the single-node simulation. Each runs until its `stopping` is set."""
