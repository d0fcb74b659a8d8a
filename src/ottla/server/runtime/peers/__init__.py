"""Requests of a node to the active controller and to other brokers."""
