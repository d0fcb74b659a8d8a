"""Parses and compares Avro schemas (Avro specification 1.12)."""
