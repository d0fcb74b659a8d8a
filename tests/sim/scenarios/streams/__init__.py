"""The worlds with a Streams application."""
