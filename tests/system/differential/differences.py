"""Intended differences from Apache Kafka's responses. docs/compatibility.md describes them for users."""

import re
from typing import NamedTuple


class Difference(NamedTuple):
    """An intended difference for some labels of a section."""

    section: str
    labels: str
    """A regular expression that matches the whole label."""
    reason: str


DIFFERENCES = [
    Difference(
        "every_api",
        "controller: fetch_snapshot v. (good|borderline)",
        "Kafka fails with UNKNOWN_SERVER_ERROR if a snapshot does not exist",
    ),
    Difference(
        "wrong_batches",
        r"v\d+ of (codec 5|invalid gzip)",
        "Kafka fails with UNKNOWN_SERVER_ERROR; Ottla returns the actual error",
    ),
    Difference("topic_partitions", "the empty name", "Kafka fails with UNKNOWN_SERVER_ERROR on all topics"),
    Difference("fetch_limits", r"70 bytes (in all|of one)", "only whole batches are sent"),
    Difference(
        "fetch_limits",
        r"-1 bytes (in all|of one)",
        "Kafka fails with UNKNOWN_SERVER_ERROR; Ottla treats it as 0",
    ),
    Difference("fetch", r"v\d+ one and a half batches", "only whole batches are sent"),
    Difference(
        "every_api", "broker: share_group_heartbeat v1 (good|wrong)", "partitions are assigned at once"
    ),
    Difference(
        "every_api", "broker: share_group_describe v1 good", "a change of offsets increases the epoch"
    ),
]


def reason(section: str, label: str) -> str | None:
    for difference in DIFFERENCES:
        if difference.section == section and re.fullmatch(difference.labels, label):
            return difference.reason
    return None
