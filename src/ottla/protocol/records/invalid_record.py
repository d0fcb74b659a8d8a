"""Errors in record batches. Messages that users can see are Kafka's."""


class InvalidRecord(Exception):
    """A record violates the format. Clients get INVALID_RECORD."""


class CorruptBatch(Exception):
    """Size, magic or checksum of a batch are wrong. Clients get CORRUPT_MESSAGE."""


class UnsupportedBatchFormat(Exception):
    """A batch in format 0 or 1, from before Kafka 0.11.

    Kafka 4 can still read such segments, Ottla cannot.
    """


class UnsupportedCompression(Exception):
    """The compression type is unknown. Clients get INVALID_RECORD."""
