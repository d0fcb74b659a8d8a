"""Converts PostgreSQL's rows into Debezium's change events, without any I/O.

`pgoutput.py` parses the stream's messages, `types.py` maps each column's type and value, and `events.py`
builds the records. Start with `tables.py`, which combines the columns of one table.
"""
