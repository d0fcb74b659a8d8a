"""Measures routine operations on a cluster whose logs are large and consist of small batches."""
