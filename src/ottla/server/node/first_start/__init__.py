"""Prepares a new node: its default configuration, its directories and its quorum."""
