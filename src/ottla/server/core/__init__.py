"""The decisions of brokers and controllers, without I/O."""
