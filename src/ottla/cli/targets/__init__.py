"""Decides which brokers, schema registry and Connect worker a command talks to, and connects to them.

Start with `TargetCluster` in `addresses.py`. `cluster_access.py` adds the matching options to a command.
"""
