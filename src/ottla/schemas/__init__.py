"""The core of a schema registry: one folder for each format, and `subjects/` for versions and their rules.

`iso_times.py` parses the dates and times that records contain as strings.
"""
