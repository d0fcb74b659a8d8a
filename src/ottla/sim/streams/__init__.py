"""Simulation of applications of `ottla.streams`, whose processes and brokers fail."""
