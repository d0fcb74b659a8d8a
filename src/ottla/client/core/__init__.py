"""The clients without I/O: admin calls, producer, consumer, cluster metadata and metrics."""
