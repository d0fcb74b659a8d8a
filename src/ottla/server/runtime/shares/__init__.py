"""Delivers records to share groups from the partitions that this broker leads."""
