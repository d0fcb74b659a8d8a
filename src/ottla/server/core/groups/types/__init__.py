"""The group types, and the records that persist them.

Each type has a class that implements the `Group` interface in `group.py`, and a `*_records.py` module that
writes and replays its records. To support another type, add such a class and a module that defines
`RECORD_TYPES` and `replay`, then list the module in `groups/apply.py`.
"""
