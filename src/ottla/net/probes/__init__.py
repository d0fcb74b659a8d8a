"""A small HTTP server for probes and metrics. Nodes and clients use it, because it needs no library."""
