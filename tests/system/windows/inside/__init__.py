"""Tests and programs that run in Windows' Python, with an installed Ottla and `pytest --noconftest`."""
