"""Hosts a broker's partitions: their logs, their replica state and the requests waiting on them.

Start reading at `Partition`, which ties a log to its leader or follower state, and `Partitions`, which holds
all of a broker's replicas. `LogDirectories` loads and closes the logs. `Upkeep` schedules retention,
checkpoints and the `Cleaner`, while `DirectoryMoves` moves replicas between disks.
"""
