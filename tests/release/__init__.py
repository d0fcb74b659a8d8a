"""Tests for the files that a release publishes."""
