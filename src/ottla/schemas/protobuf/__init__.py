"""Parses, prints and compares Protocol Buffers `.proto` files."""
