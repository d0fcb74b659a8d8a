"""Streams groups, in which the coordinator assigns tasks to Kafka Streams instances (KIP-1071).

Start with `StreamsHeartbeat` in `heartbeat.py`. `target.py` computes the target assignment, `warmup.py` holds
back task moves while the new owner restores its state, and `assignment.py` moves each member towards its
target. The assignment algorithms themselves are in the `tasks` package.
"""
