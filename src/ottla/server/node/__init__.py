"""Builds a node from its configuration, and runs it as a broker, a controller or both.

Start reading at `node.Node`, which starts and stops the parts in order. `process.run_node` runs a `Node` as a
process, with an event loop and signal handlers.

`configuration` turns server.properties into a validated `NodeConfig`. `storage` formats and checks the log
directories, and `first_start` prepares a node that has never run. `security` sets up TLS, SASL and
authorization, `monitoring` serves metrics and health checks, and `local_cluster` runs several nodes on one
machine for development.
"""
