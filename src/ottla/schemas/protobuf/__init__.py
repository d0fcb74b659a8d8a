"""Parses, prints and compares the files of Protocol Buffers."""
