"""Implementations of the `Admin` methods that involve several nodes or several requests."""
