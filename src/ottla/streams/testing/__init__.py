"""The test driver and mock contexts, for testing without a broker."""
