"""Reports the state of tiered storage, using only what is visible to a client."""
