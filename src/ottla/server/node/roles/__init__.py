"""Builds the parts that a node runs: its metadata log replica, a controller and a broker.

Every node has a `QuorumReplica`. Depending on `process.roles`, it also has a `ControllerServer`, a
`BrokerServer` or both. `broker_assembly` wires up the broker's components, and `BrokerServer.start` shows the
order in which they start.
"""
