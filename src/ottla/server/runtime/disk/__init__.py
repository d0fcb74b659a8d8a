"""Implements the `Disk` and `Entropy` ports with the operating system."""
