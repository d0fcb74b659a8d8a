"""The Kafka server, which runs as a broker, a controller or both.

- `core` implements logs, replication, the Raft quorum, the controller and the coordinators.
- `runtime` runs that logic on the event loop, and connects it to timers, disks and other nodes.
- `network` accepts connections, and `requests` handles the requests that arrive on them.
- `config` defines and validates the settings.
- `node` assembles these parts into a running node.

Start reading at `Node.start` in `node/node.py`.
"""
