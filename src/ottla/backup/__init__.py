"""Continuous backup of a running cluster, with point-in-time recovery.

A backup is stored as one or more *series*. Each series starts with a *base*, which is a full copy of every
partition, and continues with increments. A *restore point* is a consistent state of the cluster within a
series.

- `repository` defines the storage format. Start reading at `repository/manifest.py`.
- `copying` reads the cluster as an ordinary client, and creates restore points.
- `mirror` keeps a second copy of the cluster's tiered storage.
- `restoring` rebuilds a cluster, or a single topic, from a restore point.
- `verification` checks that a backup can still be restored.
"""
