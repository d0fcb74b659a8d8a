"""Committed offsets: commit, fetch, delete and expire them."""
