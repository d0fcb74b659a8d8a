"""Soak tests: long-running processes must not leak resources as clients come and go."""
