"""The SQL sink, which inserts, updates and deletes rows.

Start with `sink.py`, which writes with the statements in `statements.py`. `foreign_keys.py` reorders writes
that the database rejects. If `offsets.table` is set, `offset_table.py` stores the offsets in the same
transaction as the rows.
"""
