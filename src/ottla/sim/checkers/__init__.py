"""Checkers that verify invariants for logs, single nodes and clients.

Each checker raises `Violation` when an invariant is broken. `whole_node.check_node` is a good place to start:
it compares a node's logs with what its clients have seen. `delivery.DeliveryChecker` uses only what producers
and consumers can observe. Checkers that compare several nodes are in `ottla.sim.cluster`.
"""
