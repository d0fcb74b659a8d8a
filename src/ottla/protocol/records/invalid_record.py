"""The errors for malformed record batches.

Error messages that users can see are the same as Kafka's.
"""


class InvalidRecord(Exception):
    """A record violates the format. This is reported to clients as INVALID_RECORD."""


class CorruptBatch(Exception):
    """A batch's size, magic or checksum is invalid. This is reported to clients as CORRUPT_MESSAGE."""


class UnsupportedCompression(Exception):
    """The compression type is unknown. This is reported to clients as INVALID_RECORD."""
