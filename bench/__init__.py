"""Benchmarks that measure running nodes over the network: `make bench`."""
