"""Runs the metadata quorum: the Raft core, the metadata log and the active controller.

Start reading at `QuorumDriver`, which feeds events to the Raft core and carries out its effects on the
`MetadataLog` and `QuorumPeers`. `NodeMetadata` turns committed records into metadata images, and
`SnapshotGenerator` writes snapshots of them. While this node leads the quorum, `ActiveController` runs the
controller's state machine.
"""
