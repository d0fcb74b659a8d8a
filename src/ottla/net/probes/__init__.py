"""A small, dependency-free HTTP server that nodes and clients use for probes and metrics."""
