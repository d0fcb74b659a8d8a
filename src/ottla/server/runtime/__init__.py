"""Drives the server's pure cores by feeding them events and carrying out their effects.

The cores in `ottla.server.core` make the decisions, while this package performs the I/O for them.

Start reading at `machine_runner.MachineRunner`, which runs both the controller and the coordinators.
`partitions` hosts a broker's replicas, `coordinators` and `quorum` run the coordinators and the metadata
quorum, and `peers` sends requests to other nodes. `disk` implements file access, while `shares` and `tiering`
support share groups and tiered storage.
"""
