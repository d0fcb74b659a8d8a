"""Checks and changes of configurations that several APIs share."""
