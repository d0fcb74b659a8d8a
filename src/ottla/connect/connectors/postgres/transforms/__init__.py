"""Debezium's transformations for change events. They don't connect to a database."""
