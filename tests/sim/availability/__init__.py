"""The failure cases from docs/operations/high-availability.md, run with default timeouts. The table is in
`cases.py`."""
