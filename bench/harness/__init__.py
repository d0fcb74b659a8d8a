"""Starts the contenders, runs the cases on them, and collects the results."""
