"""The pure core for share groups: record delivery and its durable state (KIP-932).

On the partition leader, `SharePartition` tracks which records are available, acquired or acknowledged, and
`sessions.py` manages the consumers' share sessions. The `coordinator` subpackage persists that delivery
state. Group membership is handled separately, in `groups/share`. Start reading at `share_partition.py`.
"""
