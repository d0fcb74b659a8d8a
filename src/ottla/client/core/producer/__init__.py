"""The producer without I/O: partitioning, batching, retries and transactions."""
