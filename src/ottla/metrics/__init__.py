"""Metrics for all components. Each object keeps its own counters, which a collector reads on demand."""
