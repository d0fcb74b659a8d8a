"""Connect's value model, which converters, transformations and connectors share.

`logical_types.py` says what a field's number or string means, and `type_header.py` carries that meaning
through JSON without a schema. The other modules give values Java's semantics.
"""
