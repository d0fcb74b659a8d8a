"""Simulation of a cluster: nodes, planned faults, and checks that compare the nodes."""
