"""Generates the documentation pages that are derived from the code: `make docs`."""
