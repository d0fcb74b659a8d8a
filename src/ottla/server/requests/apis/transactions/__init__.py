"""Transactions of producers."""
