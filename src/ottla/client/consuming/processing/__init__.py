"""Runs an application's handler for a consumer's records.

Start with `record_processor.py`, which calls the handler with retries and dead letters.
`transactional_processor.py` does so exactly once.
"""
