"""The decision logic for brokers and controllers, kept separate from the event loop and the network.

Code in this package is given the current time and any ports that it needs, so it behaves the same way in a
real node and in the simulation. `ottla.server.runtime` drives it and applies its effects.

`log` stores a partition's records, `replication` keeps its replicas in step, and `raft` runs the metadata
quorum. The controller and the coordinators (`controller`, `groups`, `transactions` and `shares`) are
replicated state machines built on `state_machine`.
"""
