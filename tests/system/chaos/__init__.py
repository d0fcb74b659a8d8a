"""Fault injection with real processes and clients. The simulator's checker verifies the results."""
