"""Simulations of a consume-transform-produce chain, which must process each record exactly once."""
