"""Fetching, acknowledgements and membership for a share consumer (KIP-932).

Start with `deliveries.py`, which fetches records into the queue and sends their acknowledgements.
`membership.py` keeps the consumer in its group.
"""
