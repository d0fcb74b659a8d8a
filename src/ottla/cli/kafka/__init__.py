"""Kafka's tools, one folder each. `main.py` runs a tool, and `usage.txt` is its help text."""
