"""Checkers used only by the scenarios."""
