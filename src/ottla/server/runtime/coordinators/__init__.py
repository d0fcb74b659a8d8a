"""Runs the group, transaction and share coordinators on their internal topics.

`Coordinators` routes each command to the `Coordinator` for the partition that owns its key. A `Coordinator`
replays its partition with a `CoordinatorLoader`, then runs commands through a `MachineRunner` that appends to
a `CoordinatorLog`. The `groups`, `transactions` and `shares` modules each define a `CoordinatorType`, which
plugs a pure core into this shared runtime.

Start reading at `coordinators.py`.
"""
