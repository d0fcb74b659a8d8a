"""Connections to PostgreSQL, and the slot and the publication that capture needs there.

Start with `session.py`. `replication.py` reads from the slot, and `history.py` detects that the database has
been restored or has failed over to a standby that was behind.
"""
