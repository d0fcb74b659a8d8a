"""SASL mechanisms of nodes, which check the identity of clients."""
