"""Commands that register brokers, and track whether they and their log directories are alive.

Start with `heartbeats.py`, which fences, unfences and shuts down a broker. `failover.py` moves its
partitions to other leaders.
"""
