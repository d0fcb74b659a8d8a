"""Lightweight clients that put a load on nodes."""
