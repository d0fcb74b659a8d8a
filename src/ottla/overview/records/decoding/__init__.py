"""Turns the bytes of keys, values and headers into text that users can read.

Start with `decoding.Decoder`, which detects the format and returns a masked `DisplayRecord`. `registered.py`
handles data that uses a registered schema.
"""
