"""Runs the code of connectors in processes of their own, so that none harms another."""
