"""Remembers why a group last rebalanced. Kafka reports this only in the broker's log."""

from collections.abc import Collection
from typing import Final, NamedTuple

TOPICS_CHANGED: Final = "Topics of the group or their partitions have changed."

_SHOWN_TOPICS: Final = 10
_EARLIER_MAX: Final = 9
_REASON_CHARACTERS_MAX: Final = 500
"""The maximum length of a reason. It is capped because parts of it come from clients."""


class LastRebalance(NamedTuple):
    """A group's most recent rebalance since the coordinator loaded it."""

    since_ms: int
    """When the rebalance started, as Unix time in milliseconds."""
    reason: str
    """The broker log line that explains the rebalance, such as `Member c-1 left the consumer group.`"""
    earlier: tuple[tuple[int, str], ...] = ()
    """The time and reason for each earlier rebalance, newest first."""


def next_rebalance(last: LastRebalance | None, now_ms: int, reason: str) -> LastRebalance:
    """Return the rebalance that follows `last`, dropping the oldest entries from the history."""
    earlier = () if last is None else ((last.since_ms, last.reason), *last.earlier)
    return LastRebalance(now_ms, reason[:_REASON_CHARACTERS_MAX], earlier[:_EARLIER_MAX])


def describe_new_subscription(member_id: str, topics: Collection[str]) -> str:
    """Return the log line for a subscription change, truncating a long list of topics."""
    names = sorted(topics)[:_SHOWN_TOPICS]
    if len(topics) > len(names):
        names.append(f"{len(topics) - len(names)} more")
    return f"Member {member_id} updated its subscribed topics to: [{', '.join(names)}]."
