"""The group coordinator's pure core, which manages groups of every type and their offsets.

`GroupMachine` runs one partition of `__consumer_offsets`. Each request or timer is a command whose `decide`
method reads the state from a `GroupsContext` and writes records to it. Replaying those records produces the
durable `GroupsState`; anything that isn't stored in the log lives in `SoftState`.

Each group protocol has its own subpackage: `classic`, `consumer`, `share` and `streams`. The last three build
on `modern`, and `tasks` assigns streams tasks. `offsets` handles committed offsets, and `types` defines the
groups themselves and their records. Start reading at `machine.py`.
"""
