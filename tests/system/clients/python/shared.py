"""Constants shared by the Python client programs."""

START_MS = 1_700_000_000_000
CODECS = (None, "gzip", "snappy", "lz4", "zstd")
BIG = b"x" * 900_000
MANY = 200
"""Number of partitions of the topic "wide"."""
