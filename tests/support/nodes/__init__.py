"""Runs nodes and clusters as processes, for the tests of many folders."""
