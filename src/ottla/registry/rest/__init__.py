"""The REST interface: one file for each first part of a path."""
