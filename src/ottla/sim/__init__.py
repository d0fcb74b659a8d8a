"""Deterministic simulation of real nodes: event loop, network, disk, faults and checkers."""
