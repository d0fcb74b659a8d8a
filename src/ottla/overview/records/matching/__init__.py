"""Decides whether a record matches a search. A masked part of a record never matches.

Start with `search.Search`, which describes a filter. It compares `keys.py`, `fields.py` and `words.py`, after
`prechecks.py` has ruled out most records without parsing them.
"""
