"""Processes that run for a long time while their clients come and go must not grow."""
