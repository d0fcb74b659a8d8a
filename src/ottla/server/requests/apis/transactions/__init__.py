"""Handlers for the APIs that run and inspect producer transactions."""
