"""Parses and compares JSON Schemas, from draft 4 to 2020-12."""
