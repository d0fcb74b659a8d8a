"""Runs a source task, which writes its connector's records to Kafka.

Start with `runner.py`. It writes at least once with `writer.py`, or exactly once with
`transactional_writer.py` (KIP-618).
"""
