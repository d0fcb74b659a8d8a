"""Benchmarks of routine operations on an aged cluster, whose large logs consist of small batches."""
