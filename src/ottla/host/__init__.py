"""Ottla's interface to the operating system.

Start with `ports.py`, which defines the `Disk`, `File`, `ObjectStore` and `Entropy` interfaces that both the
real runtime and the simulator implement. `object_stores` implements `ObjectStore` for directories and S3.
Most of the other modules hide differences between Linux, macOS and Windows, in areas such as system calls,
signals and file locks.
"""
