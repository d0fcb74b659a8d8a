"""Clusters whose logs have the size and shape that they reach in production."""
