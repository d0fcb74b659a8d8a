"""Simulation of a cluster whose topics keep their history in an object store."""
