"""Decisions of a worker and its tasks, without I/O."""
