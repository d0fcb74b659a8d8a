"""A sink that writes records to S3-compatible object storage or a local directory, exactly once.

Start with `S3SinkConnector` in `sink.py`. It converts records to rows in one of the file formats
(`formats.py`, `avro.py` and `parquet.py`), and passes them to a `PartitionWriter`, which groups them into
objects. Each partition's `CommitLog` then publishes those objects, and provides the exactly-once guarantee.
The settings, in `config.py`, match those of Confluent's S3 sink.
"""
