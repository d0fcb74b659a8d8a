"""A client's connections to its cluster: security, metadata, and calls with retries."""
