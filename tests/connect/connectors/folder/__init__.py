"""Tests for the folder source."""
