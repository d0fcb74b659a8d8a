"""The client side of the protocol without I/O: connections, admin calls, producer, consumer and metrics."""
