"""Connects to a database, given a JDBC or SQLAlchemy URL.

Start with `database.py`. `urls.py` parses the URL, and the two `*_session.py` modules configure the drivers.
"""
