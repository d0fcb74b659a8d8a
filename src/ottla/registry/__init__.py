"""A schema registry that implements Confluent's REST API.

This package adds the I/O around the logic in `ottla.schemas`. `TopicReader` rebuilds the state from the
schemas topic, `Store` commits changes to that topic, and `rest` contains the HTTP handlers.

Start reading at `service.py`, and then the design note in `store.py`.
"""
