"""Webhooks in, and calls out."""
