"""Converts keys and values to bytes and back. Serdes that need a registry are in `schemas`."""
