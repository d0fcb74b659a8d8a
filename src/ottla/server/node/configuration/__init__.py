"""Reads a node's properties, validates them, and converts them to the settings of its parts."""
