"""File names within a log's directory (`LogFileUtils`)."""

LOG = ".log"
OFFSET_INDEX = ".index"
TIME_INDEX = ".timeindex"
TRANSACTION_INDEX = ".txnindex"
TRANSACTION_CHECKSUM = ".txncrc"
SNAPSHOT = ".snapshot"
DELETED = ".deleted"
CLEANED = ".cleaned"
SWAP = ".swap"
REBUILDING = ".rebuilding"
"""An empty marker file, which indicates that a segment's indexes may be incomplete."""
SEGMENT_SUFFIXES = (LOG, OFFSET_INDEX, TIME_INDEX, TRANSACTION_INDEX, TRANSACTION_CHECKSUM)


def file_name(offset: int, suffix: str) -> str:
    """Return a file name, padding the offset to twenty digits so that names sort in offset order."""
    return f"{offset:020d}{suffix}"


def offset_of(name: str) -> int | None:
    """Return the offset in a file name, or None."""
    digits = name.partition(".")[0]
    return int(digits) if digits.isdecimal() else None
