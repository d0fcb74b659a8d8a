"""Simulates backing up a failing cluster and restoring each restore point."""
