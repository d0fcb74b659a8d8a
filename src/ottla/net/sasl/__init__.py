"""SASL mechanisms of clients, without I/O."""
