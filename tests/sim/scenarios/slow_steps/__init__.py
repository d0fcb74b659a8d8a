"""Simulations in which elections, faults and log maintenance fall between the steps of a computation."""
