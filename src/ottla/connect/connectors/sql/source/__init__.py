"""The SQL source, which polls tables or a query for new rows.

Start with `source.py`. Each table has a reader (`table_reader.py`), which uses `barrier.py` to avoid skipping
rows that commit late.
"""
