"""Connects a client to its cluster, and handles security, metadata and retries.

`Cluster` owns a client's connections. It executes each `Call` by finding the right node, sending the request
and retrying transient errors. `call_leaders` and `call_every_node` fan a call out to several brokers, while
`FailureDetector` and `Responsiveness` detect brokers that have gone silent.

Start reading at `cluster.py`.
"""
