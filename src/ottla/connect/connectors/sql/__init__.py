"""Tables of SQL databases as source and sink, through SQLAlchemy."""
