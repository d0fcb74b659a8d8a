"""Serdes, which convert record keys and values to and from bytes.

Start with `serde`, which defines the `Serde` protocol and picks the right serde for a Python type.
`json_serdes` handles structured types, and `invalid_data` describes errors without exposing record content.
Serdes that need a schema registry are in `ottla.client.schemas`.
"""
