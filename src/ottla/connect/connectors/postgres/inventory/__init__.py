"""Tracks what has been captured, and warns when a downstream copy may differ from its table.

Start with `inventory.py`, which lists the tables and columns that the records reflect. `review.py` compares
it with the catalog, and `progress.py` defines the source offset.
"""
