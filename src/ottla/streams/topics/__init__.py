"""Checks on an application's topics: start offsets, partition counts, partitioners and upgrades.

These checks run when a process or task starts, or periodically afterwards, to catch changes that would
otherwise corrupt results silently. Start with `StartOffsets` in `start_offsets.py`, which decides where each
task resumes. `upgrades.py`, `moved_keys.py` and `takeover.py` deal with moving from one application version
to the next.
"""
