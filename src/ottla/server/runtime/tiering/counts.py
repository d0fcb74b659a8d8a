"""Counters for the tiered storage metrics."""

from dataclasses import dataclass


@dataclass(slots=True)
class TierCounts:
    """One broker's remote operations for one topic. Failed attempts count as requests too."""

    copies: int = 0
    copy_bytes: int = 0
    copy_errors: int = 0
    fetches: int = 0
    fetch_bytes: int = 0
    fetch_errors: int = 0
    deletes: int = 0
    delete_errors: int = 0
    joins: int = 0
    """How many times followers have tried to resume replication after the remote records."""
    join_errors: int = 0
