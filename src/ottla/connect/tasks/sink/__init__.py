"""Runs a sink task, which passes records from Kafka to its connector.

Start with `runner.py`. `writer.py` writes one batch, `failures.py` decides what happens to the records that
fail, and `offsets.py` tracks which offsets can be committed.
"""
