"""Group types. Each has a class with the interface `Group` (group.py), and replays its own records.

To serve another type, add a module with `RECORD_TYPES`, `replay` and such a class, and list it in
`groups/apply.py`.
"""
