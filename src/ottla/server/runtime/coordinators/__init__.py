"""Runs the coordinators, each on its partition of an internal topic."""
