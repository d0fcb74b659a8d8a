"""What a log remembers about idempotent and transactional producers (KIP-98).

Start with `state.py`, which also recognizes duplicate batches. `rules.py` detects gaps and fenced producers.
`producer_log.py` keeps that state in step with the log. It rebuilds the state from `snapshots.py` or
`copies.py`, and then replays the later batches.
"""
