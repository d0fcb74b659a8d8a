"""Checks the health of a cluster's nodes and partitions.

Start with `diagnosis.diagnose`, which gathers the facts into a `state.ClusterState`. The `findings` module
turns that state into a list of problems with suggested fixes, and `stop_check.check_stop` decides whether a
node can be stopped without an outage.
"""
