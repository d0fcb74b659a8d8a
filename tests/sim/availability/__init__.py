"""The cases of docs/operations/high-availability.md, with default timeouts. `cases.py` has the table."""
