"""Tests and programs that run on Windows Python, with an installed Ottla and `pytest --noconftest`."""
