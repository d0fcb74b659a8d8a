"""Implements the `Disk` and `File` ports on top of the operating system's file system."""
