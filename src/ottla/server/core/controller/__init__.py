"""The active controller's pure core, which decides every change to the cluster metadata.

Each request or timer is a command, such as `CreateTopics` or `BrokerHeartbeat`. Its `decide` method reads the
current state from a `ControllerContext`, writes metadata records to that context, and returns the response.
Nothing here performs I/O: the caller appends the records to the metadata log, and replaying them is the only
way to change the durable `ControllerState`.

Start with `machine.py` and `context.py`, then read a simple command such as `producer_ids.py`. Most commands
are in `brokers/`, `topics/` and `security/`, and `leadership/` elects the leaders of partitions.
"""
