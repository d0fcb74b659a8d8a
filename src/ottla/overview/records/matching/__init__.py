"""Decides whether a record matches a search. A masked part of a record never matches.

Start with `search.py`, where a `Search` describes a filter and a `Matcher` applies it with `keys.py`,
`fields.py` and `words.py`. `prechecks.py` rules out most values without parsing them.
"""
