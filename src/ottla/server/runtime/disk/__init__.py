"""Implements the `Disk` and `File` ports with the operating system."""
