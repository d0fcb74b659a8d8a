"""Logical types, which tell sinks and database sources what a field's number or string means."""
